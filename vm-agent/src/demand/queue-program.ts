import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { environmentFor, ROOT_ACCOUNT } from '@muster/runtime/process/system-environment.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/** `no-queue` its programs failed, or did not end in time · `bad-report` what the command prints is no report */
export type QueueErrorCode = 'no-queue' | 'bad-report'

/** Why a queue could not be read. */
export class QueueError extends CodedError<QueueErrorCode> {}

/** What a program of a queue gets besides its arguments. */
export interface QueueProgramOptions {
  readonly environment?: Readonly<Record<string, string>>
  /** Text for its standard input. */
  readonly input?: string
}

/** Runs a program of a queue to its end. @returns what it has printed @throws {QueueError} no-queue */
export type RunQueueProgram = (
  argv: readonly string[],
  signal: AbortSignal,
  options?: QueueProgramOptions,
) => Promise<string>

/** A queue that needs longer is as good as silent. */
const LIMIT_MS = 20_000
const OUTPUT_LIMIT = 8 * 1024 * 1024

/** Runs the programs of this machine. */
export function createQueueProgramRunner(clock: Clock): RunQueueProgram {
  return async ([program = '', ...args], signal, { environment = {}, input = '' } = {}) => {
    const env = { ...environmentFor(ROOT_ACCOUNT), LC_ALL: 'C', ...environment }
    const limits = { timeoutMs: LIMIT_MS, outputLimit: OUTPUT_LIMIT }
    const ended = await runProgram({ argv: [program, ...args], env, input, clock, signal, ...limits })
    signal.throwIfAborted()
    const text = new TextDecoder().decode(ended.output)
    if (ended.exitCode === 0 && ended.outputBytes <= OUTPUT_LIMIT) return text
    // Programs say last why they have given up.
    const lastLine = text.trim().split('\n').at(-1)?.slice(-300)
    const why = ended.isTimedOut ? 'it did not end in time' : (ended.startError ?? lastLine)
    throw new QueueError('no-queue', `${program} cannot read the queue: ${why || `exit code ${ended.exitCode}`}`)
  }
}
