import { spawn } from 'node:child_process'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'

/** Timeout of each self-check command, generous enough for a busy machine. */
const TIMEOUT_MS = 120_000
const MAX_OUTPUT_CHARS = 4_000

/** The version that is checked. */
export interface SelfCheck {
  readonly program: string
  readonly version: string
  readonly root: string
  readonly stateDir: string
  readonly signal: AbortSignal
}

/**
 * Runs a new version's `--version` and `self-test`, which change nothing.
 * @returns the reason if it does not work here; otherwise undefined
 */
export async function selfCheck(clock: Clock, check: SelfCheck): Promise<string | undefined> {
  const { program, version, root, stateDir, signal } = check
  const reply = await run(clock, program, ['--version'], signal)
  if (reply.failure !== undefined) return `--version ${reply.failure}`
  if (reply.output.trim() !== version)
    return `it reports its version as ${reply.output.trim().slice(0, 100) || 'nothing'}`
  const tried = await run(clock, program, ['self-test', '--root', root, '--state', stateDir], signal)
  return tried.failure === undefined ? undefined : `its self-test ${tried.failure}`
}

interface Ended {
  readonly output: string
  readonly failure: string | undefined
}

async function run(clock: Clock, program: string, args: readonly string[], signal: AbortSignal): Promise<Ended> {
  const deadline = timeoutSignal(clock, TIMEOUT_MS, signal)
  try {
    return await new Promise((resolve) => {
      const child = spawn(program, args, {
        env: { PATH: SYSTEM_PATH },
        stdio: ['ignore', 'pipe', 'pipe'],
        signal: deadline.signal,
        killSignal: 'SIGKILL',
      })
      let output = ''
      let complaint = ''
      child.stdout.setEncoding('utf8').on('data', (text: string) => {
        output = `${output}${text}`.slice(0, MAX_OUTPUT_CHARS)
      })
      child.stderr.setEncoding('utf8').on('data', (text: string) => {
        complaint = `${complaint}${text}`.slice(0, MAX_OUTPUT_CHARS)
      })
      child.once('error', (error) => {
        const isLate = deadline.signal.aborted && !signal.aborted
        resolve({ output, failure: isLate ? `took longer than ${TIMEOUT_MS / 1000} s` : `failed: ${error.message}` })
      })
      // Use `exit`, not `close`: its children may keep the pipes open.
      child.once('exit', (code, killedBy) => {
        const first = complaint.trim().split('\n')[0] ?? ''
        const failure = `exited with ${code ?? killedBy}${first === '' ? '' : `: ${first}`}`
        setImmediate(() => resolve({ output, failure: code === 0 ? undefined : failure }))
      })
    })
  } finally {
    deadline.cancel()
    signal.throwIfAborted()
  }
}
