import type { Clock } from './clock.ts'
import type { Random } from './random.ts'

/** Options for `repeat`. */
export interface RepeatOptions {
  /** From the end of one run to the start of the next, so that runs never overlap. */
  readonly intervalMs: number
  /** Random variation of each wait, as a fraction of `intervalMs` from 0 to 1. */
  readonly jitter: number
  readonly clock: Clock
  readonly random: Random
  readonly signal: AbortSignal
}

/**
 * Runs a task immediately and then periodically, until the signal aborts.
 *
 * @throws errors of the task, unless the signal has aborted
 */
export async function repeat(task: (signal: AbortSignal) => Promise<void>, options: RepeatOptions): Promise<void> {
  const { signal, intervalMs, jitter, clock, random } = options
  while (!signal.aborted) {
    try {
      await task(signal)
      await clock.sleep(intervalMs * (1 + jitter * (2 * random.fraction() - 1)), signal)
    } catch (error) {
      if (!signal.aborted) throw error
    }
  }
}
