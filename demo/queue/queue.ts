import { copyFile, mkdir, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { startProgram } from '../program.ts'
import { WorldError } from '../world-error.ts'

/** The queue of the sample cluster: files in a folder that its machines share, and four programs beside them. */
export interface JobQueue {
  /** Jobs run in it. */
  readonly folder: string
  /** Program that prints the queue for Muster. */
  readonly report: string
  /** Program for people: `submit COUNT COMMAND`. */
  readonly submit: string
  /** Runs `submit`. @throws {WorldError} tour-failed */
  add(count: number, command: string): Promise<void>
  /** Jobs that have begun, in their order. */
  begun(): Promise<readonly BegunJob[]>
}

/** A job that a worker has taken. */
export interface BegunJob {
  /** What it has printed so far. */
  readonly output: string
  /** It has run to its end. */
  readonly isEnded: boolean
}

const PROGRAMS = ['submit', 'work', 'drain', 'report'] as const
/**
 * `jobs` wait or run, `ended` have run to their end, `output` is what they print; `workers` has a file for each worker, and
 * `draining` for each that takes no new job.
 */
const FOLDERS = ['jobs', 'ended', 'output', 'workers', 'draining'] as const

/** Makes the folder, or opens that of an earlier time with its jobs. */
export async function openQueue(folder: string): Promise<JobQueue> {
  for (const name of FOLDERS) await mkdir(join(folder, name), { recursive: true })
  for (const name of PROGRAMS) await copyFile(join(import.meta.dirname, name), join(folder, name))
  const submit = join(folder, 'submit')
  return {
    folder,
    submit,
    report: join(folder, 'report'),
    async add(count, command) {
      const lines: string[] = []
      const keep = (line: string) => void lines.push(line)
      const args = [String(count), command]
      const ended = await startProgram({ name: 'submit', program: submit, args, onOutput: keep, onError: keep }).ended
      if (ended !== 0) throw new WorldError('tour-failed', `The queue takes no jobs:\n${lines.join('\n')}`)
    },
    async begun() {
      const ended = await readdir(join(folder, 'ended'))
      const jobs = (await readdir(join(folder, 'output'))).toSorted((one, other) => Number(one) - Number(other))
      const read = async (job: string) => (await readFile(join(folder, 'output', job), 'utf8')).trim()
      return Promise.all(jobs.map(async (job) => ({ output: await read(job), isEnded: ended.includes(job) })))
    },
  }
}
