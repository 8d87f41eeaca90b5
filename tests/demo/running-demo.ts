import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type Ended, PROJECT_ROOT, type RunningProgram, startProgram } from '../program.ts'
import { until } from '../until.ts'

/** `npm start`, with a home and a temporary folder of its own. */
export interface TestDemo extends AsyncDisposable {
  readonly program: RunningProgram
  readonly home: string
  readonly temporary: string
  /** Waits for a match in its output, and returns the first group. @throws if it exits first */
  printed(pattern: RegExp): Promise<string>
  /** Runs commands in a second terminal, after the `export` line of the last screen. */
  shell(commands: string, cwd?: string): RunningProgram
  /** Lists the command lines of the processes that it has started, however they were detached. */
  listProcesses(): readonly string[]
}

/** The patterns for `printed` that match the last screen. */
export const SCREEN = {
  link: /signs you in:\s+(\S+)/,
  password: /your password: (\S+)/,
  pin: /enter the PIN (\S+)/,
  path: /(export PATH=.*)/,
  coordinatorPid: /kill -9 (\d+)\n/,
} as const

export const LONG = { timeoutMs: 600_000 } as const

/** Starts the demo. @param command - what precedes the options */
export function startDemo(
  options: readonly string[],
  [name = '', ...args]: readonly string[] = [process.execPath, join(PROJECT_ROOT, 'demo/start.ts')],
): TestDemo {
  // The demo ignores a TMPDIR with a long path.
  const root = mkdtempSync('/tmp/muster-')
  chmodSync(root, 0o755)
  const [home, temporary] = [join(root, 'home'), join(root, 'tmp')]
  for (const folder of [home, temporary]) mkdirSync(folder)
  const env = { HOME: home, TMPDIR: temporary }
  const program = startProgram(name, [...args, ...options], { env, isStdinOpen: true })
  let ended: Ended | undefined
  void program.ended.then((result) => (ended = result))
  return {
    program,
    home,
    temporary,
    printed(pattern) {
      const poll = () => {
        const found = pattern.exec(program.stdout())?.[1]
        if (found === undefined && ended) throw new Error(`The demo has exited:\n${ended.stdout}${ended.stderr}`)
        return found
      }
      return until(`${pattern}`, poll, LONG)
    },
    shell(commands, cwd = root) {
      const path = SCREEN.path.exec(program.stdout())?.[1] ?? 'exit 1'
      return startProgram('sh', ['-ec', `${path}\n${commands}`], { cwd, env: { HOME: home }, isStdinOpen: true })
    },
    listProcesses: () => readdirSync('/proc').flatMap((pid) => describeIfUsing(pid, temporary) ?? []),
    async [Symbol.asyncDispose]() {
      await program.stop()
      rmSync(root, { recursive: true, force: true, maxRetries: 3 })
    },
  }
}

function describeIfUsing(pid: string, folder: string): string | undefined {
  try {
    const [command, environment] = ['cmdline', 'environ'].map((file) => readFileSync(`/proc/${pid}/${file}`, 'utf8'))
    const isUsing = `${command} ${environment} ${readlinkSync(`/proc/${pid}/cwd`)}`.includes(folder)
    return isUsing ? `${pid} ${command?.replaceAll('\0', ' ')}` : undefined
  } catch {
    // It is no process, or has exited.
    return undefined
  }
}
