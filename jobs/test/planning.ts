import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { planJob, type SubmitFlags } from '../src/submit/plan-job.ts'
import { createLaptop } from './laptop.ts'

interface Attempt {
  /** She has a terminal only with these, which answer its prompts in turn. */
  readonly replies?: readonly string[]
  readonly argv?: readonly string[]
  readonly host?: string
  readonly folder?: string
}

/** A laptop whose project `local/` has these files, on which jobs are planned. */
export function createProject(files: Readonly<Record<string, string>> = {}, variables: NodeJS.ProcessEnv = {}) {
  const laptop = createLaptop(variables)
  const { root, deps } = laptop
  const add = (more: Readonly<Record<string, string>>) =>
    laptop.write(Object.fromEntries(Object.entries(more).map(([path, text]) => [join('local', path), text])))
  const childEnv = { PATH: '/usr/bin:/bin', HOME: root }
  add(files)

  async function plan(flags: SubmitFlags = {}, attempt: Attempt = {}) {
    const { replies, argv = ['true'], host = 'lab', folder = '' } = attempt
    const [lines, left]: [string[], string[]] = [[], [...(replies ?? [])]]
    const print = (text: string) => void lines.push(text)
    const terminal = {
      ...deps.terminal,
      ...{ isInteractive: replies !== undefined, note: print, warn: print, report: print },
      prompt: async () => left.shift() ?? Promise.reject(new Error(`One prompt too many:\n${lines.join('\n')}`)),
    }
    const environment = { ...deps.environment, childEnv, workingFolder: join(root, 'local', folder) }
    const job = await planJob({ ...deps, environment, terminal }, host, { argv, flags: { software: 'none', ...flags } })
    const uploads = job.input === undefined ? [] : [job.input, ...job.input.datasets]
    const sent = uploads.flatMap(({ files }) => [...files.stats.keys()]).toSorted()
    return { ...job, sent, printed: lines.join('\n') }
  }

  return {
    ...laptop,
    add,
    plan,
    childEnv,
    /** Returns the options for yes that a run without a terminal stops with. Empty if it does not stop. */
    stopsFor: (flags: SubmitFlags = {}, attempt: Attempt = {}) =>
      plan(flags, attempt).then(
        () => '',
        (error) => /To give the job \w+, add "(.*?)"/.exec(error.hint)?.[1] ?? Promise.reject(error),
      ),
    shell: (script: string) =>
      execFileSync('sh', ['-ec', script], { cwd: join(root, 'local'), env: childEnv, stdio: 'pipe' }),
  }
}
