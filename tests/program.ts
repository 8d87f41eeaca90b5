import { type ChildProcess, spawn } from 'node:child_process'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { systemClock } from '@muster/runtime/time/clock.ts'

/** Root of the checkout. */
export const PROJECT_ROOT = dirname(dirname(fileURLToPath(import.meta.url)))

/** One of the launchers in `bin`. */
export type Launcher = 'muster' | 'muster-agent' | 'muster-cloud-agent' | 'muster-coordinator'

/** A program's exit status and output. */
export interface Ended {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  readonly stdout: string
  readonly stderr: string
}

/** A started program; what it prints is collected. */
export interface RunningProgram {
  readonly pid: number
  readonly child: ChildProcess
  stdout(): string
  stderr(): string
  readonly ended: Promise<Ended>
  /** Signals the program, and kills it after 30 seconds. Resolves when it has exited. */
  stop(signal?: NodeJS.Signals): Promise<Ended>
}

/** Options for starting a program. */
export interface ProgramOptions {
  readonly env?: Readonly<Record<string, string | undefined>>
  /** Directories to put at the front of its PATH. */
  readonly path?: readonly string[]
  readonly cwd?: string
  /** Text to write to standard input before closing it. @default empty */
  readonly stdin?: string
  /** Leaves standard input open for the caller to write to. @default false */
  readonly isStdinOpen?: boolean
  /**
   * The signal that the program receives if this process is killed. Use SIGTERM if it must stop other processes.
   * @default SIGKILL
   */
  readonly orphanSignal?: 'SIGKILL' | 'SIGTERM'
}

const STOP_TIMEOUT_MS = 30_000

/** Starts one of this checkout's launchers as a user would, with the current Node.js first on PATH. */
export function startMuster(launcher: Launcher, args: readonly string[], options: ProgramOptions = {}): RunningProgram {
  return startProgram(join(PROJECT_ROOT, 'bin', launcher), args, options)
}

/** Runs one of this checkout's launchers to completion. */
export async function runMuster(
  launcher: Launcher,
  args: readonly string[],
  options: ProgramOptions = {},
): Promise<Ended> {
  return await startMuster(launcher, args, options).ended
}

/**
 * Starts a program, which the caller must stop or await. It never outlives this process, because `setpriv` sets a
 * parent-death signal before it execs the program.
 */
export function startProgram(program: string, args: readonly string[], options: ProgramOptions = {}): RunningProgram {
  const inherited = [dirname(process.execPath), process.env['PATH'] ?? '', '/usr/sbin', '/sbin']
  const path = [...(options.path ?? []), ...inherited].join(':')
  const orphanSignal = (options.orphanSignal ?? 'SIGKILL').slice('SIG'.length)
  const child = spawn('setpriv', ['--pdeathsig', orphanSignal, '--', program, ...args], {
    cwd: options.cwd ?? PROJECT_ROOT,
    env: { ...process.env, FORCE_COLOR: undefined, NO_COLOR: '1', ...options.env, PATH: path },
    stdio: ['pipe', 'pipe', 'pipe'],
  })
  const output = { stdout: '', stderr: '' }
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output.stdout += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    output.stderr += text
  })
  child.stdin.on('error', () => undefined)
  if (options.isStdinOpen !== true) child.stdin.end(options.stdin ?? '')
  const ended = new Promise<Ended>((resolve, reject) =>
    child.on('error', reject).on('close', (code, signal) => resolve({ code, signal, ...output })),
  )
  const stop = async (signal: NodeJS.Signals = 'SIGTERM') => {
    child.kill(signal)
    const enough = new AbortController()
    const last = systemClock.sleep(STOP_TIMEOUT_MS, enough.signal).then(
      () => child.kill('SIGKILL'),
      () => false,
    )
    const end = await ended
    enough.abort()
    await last
    return end
  }
  return { pid: child.pid ?? 0, child, stdout: () => output.stdout, stderr: () => output.stderr, ended, stop }
}

/** Waits for a program to exit and returns its output. @throws if it fails */
export async function outputOf(program: RunningProgram): Promise<string> {
  const { code, stdout, stderr } = await program.ended
  if (code !== 0) throw new Error(`it ended with ${code}:\n${stderr}`)
  return stdout
}
