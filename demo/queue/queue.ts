import { copyFile, mkdir, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DemoError } from '../demo-error.ts'
import { startProgram } from '../program.ts'

/** The demo cluster's job queue: a folder shared by its machines, plus four scripts. */
export interface JobQueue {
  /** The queue folder, which is also the jobs' working directory. */
  readonly folder: string
  /** Path of the script that reports the queue to Muster. */
  readonly report: string
  /** Path of the `submit COUNT COMMAND` script. */
  readonly submit: string
  /** Runs `submit`, by default with a job of 30 seconds. @throws {DemoError} tour-failed */
  add(count: number, command?: string): Promise<void>
  /** Lists the jobs that have started, in submission order. */
  startedJobs(): Promise<readonly StartedJob[]>
}

/** A job that a worker has started. */
export interface StartedJob {
  /** The job's output so far. */
  readonly output: string
  /** Whether the job has finished. */
  readonly isEnded: boolean
}

const PROGRAMS = ['submit', 'work', 'drain', 'report'] as const
/**
 * `jobs` has pending and running jobs, `ended` finished ones, and `output` their output. `workers` has a file for each
 * worker, and `draining` one for each worker that accepts no new jobs.
 */
const FOLDERS = ['jobs', 'ended', 'output', 'workers', 'draining'] as const

/** Creates the queue folder, or reopens it with the jobs from a previous run. */
export async function openQueue(folder: string): Promise<JobQueue> {
  for (const name of FOLDERS) await mkdir(join(folder, name), { recursive: true })
  for (const name of PROGRAMS) await copyFile(join(import.meta.dirname, name), join(folder, name))
  const submit = join(folder, 'submit')
  return {
    folder,
    submit,
    report: join(folder, 'report'),
    async add(count, command = '') {
      const lines: string[] = []
      const keep = (line: string) => void lines.push(line)
      const args = [String(count), command]
      const ended = await startProgram({ name: 'submit', program: submit, args, onOutput: keep, onError: keep }).ended
      if (ended !== 0) throw new DemoError('tour-failed', `Failed to submit jobs:\n${lines.join('\n')}`)
    },
    async startedJobs() {
      const ended = await readdir(join(folder, 'ended'))
      const jobs = (await readdir(join(folder, 'output'))).toSorted((one, other) => Number(one) - Number(other))
      const read = async (job: string) => (await readFile(join(folder, 'output', job), 'utf8')).trim()
      return Promise.all(jobs.map(async (job) => ({ output: await read(job), isEnded: ended.includes(job) })))
    },
  }
}
