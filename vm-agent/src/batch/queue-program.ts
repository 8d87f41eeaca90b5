import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { environmentFor, ROOT_ACCOUNT } from '@muster/runtime/process/system-environment.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/** `no-queue`: a batch system command failed or timed out. `bad-report`: a custom command printed an invalid report. */
export type QueueErrorCode = 'no-queue' | 'bad-report'

/** Why a queue could not be read. */
export class QueueError extends CodedError<QueueErrorCode> {}

/** Options for running a batch system command. */
export interface QueueProgramOptions {
  readonly environment?: Readonly<Record<string, string>>
  /** Text for its standard input. */
  readonly input?: string
}

/**
 * Runs a batch system command to completion.
 * @returns its output
 * @throws {QueueError} no-queue
 */
export type RunQueueProgram = (
  argv: readonly string[],
  signal: AbortSignal,
  options?: QueueProgramOptions,
) => Promise<string>

/** Timeout of a batch system command. */
const TIMEOUT_MS = 20_000
const OUTPUT_LIMIT = 8 * 1024 * 1024

/** Creates a runner for batch system commands on this machine. */
export function createQueueProgramRunner(clock: Clock): RunQueueProgram {
  return async ([program = '', ...args], signal, { environment = {}, input = '' } = {}) => {
    const env = { ...environmentFor(ROOT_ACCOUNT), LC_ALL: 'C', ...environment }
    const limits = { timeoutMs: TIMEOUT_MS, outputLimit: OUTPUT_LIMIT }
    const ended = await runProgram({ argv: [program, ...args], env, input, clock, signal, ...limits })
    signal.throwIfAborted()
    const text = new TextDecoder().decode(ended.output)
    if (ended.exitCode === 0 && ended.outputBytes <= OUTPUT_LIMIT) return text
    // The last line usually contains the error.
    const lastLine = text.trim().split('\n').at(-1)?.slice(-300)
    const why = ended.isTimedOut ? 'it timed out' : (ended.startError ?? lastLine)
    throw new QueueError('no-queue', `${program} cannot read the queue: ${why || `exit code ${ended.exitCode}`}`)
  }
}
