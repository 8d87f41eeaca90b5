import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createInterface } from 'node:readline'

/** A running child process. */
export interface RunningProgram {
  readonly name: string
  readonly pid: number
  /** Resolves with the exit code, or null if the process was killed by a signal. */
  readonly ended: Promise<number | null>
  hasEnded(): boolean
  /** Sends SIGTERM and waits, then sends SIGKILL after a timeout. */
  stop(): Promise<void>
  /** Sends SIGKILL and waits for the process to exit. */
  kill(): Promise<void>
}

/** Options for `startProgram`. */
export interface ProgramOptions {
  readonly name: string
  readonly program: string
  readonly args: readonly string[]
  readonly onOutput: (line: string) => void
  readonly onError: (line: string) => void
}

/** Grace period between SIGTERM and SIGKILL. */
const STOP_TIMEOUT_MS = 10_000

/** From util-linux. Makes the kernel terminate a child when its parent exits for any reason. */
const SETPRIV = '/usr/bin/setpriv'
const withParent = existsSync(SETPRIV) ? [SETPRIV, '--pdeathsig', 'TERM', '--'] : []

/** Starts a program and reads its output line by line. */
export function startProgram(options: ProgramOptions): RunningProgram {
  const [program = options.program, ...args] = [...withParent, options.program, ...options.args]
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] })
  createInterface({ input: child.stdout }).on('line', options.onOutput)
  createInterface({ input: child.stderr }).on('line', options.onError)
  const ended = new Promise<number | null>((resolve, reject) => {
    child.once('error', reject)
    child.once('close', resolve)
  })
  ended.catch(() => undefined)
  const hasEnded = () => child.exitCode !== null || child.signalCode !== null || child.pid === undefined
  return {
    name: options.name,
    pid: child.pid ?? -1,
    ended,
    hasEnded,
    async stop() {
      if (hasEnded()) return
      child.kill('SIGTERM')
      await once(child, 'exit', { signal: AbortSignal.timeout(STOP_TIMEOUT_MS) }).catch(() => child.kill('SIGKILL'))
    },
    async kill() {
      if (!hasEnded()) child.kill('SIGKILL')
      await ended
    },
  }
}
