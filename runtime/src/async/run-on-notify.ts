import { type Clock, timeoutSignal } from '../time/clock.ts'
import type { Notifier } from './notifier.ts'

/** When a task is done again. */
export interface RunOnNotifyOptions {
  readonly notifier: Notifier
  /** Longest time without a ring until the task is done all the same. */
  readonly intervalMs: number
  readonly clock: Clock
  readonly signal: AbortSignal
}

/**
 * Does a task at once, and again after each ring, until the signal aborts. A ring during the task leads to another one, so
 * that the task always sees the newest state.
 *
 * @throws what the task throws, unless aborted meanwhile
 */
export async function runOnNotify(
  task: () => Promise<void> | void,
  { notifier, intervalMs, clock, signal }: RunOnNotifyOptions,
): Promise<void> {
  while (!signal.aborted) {
    const pause = timeoutSignal(clock, intervalMs, signal)
    try {
      // Listening begins before the task, so that nothing is missed.
      const notified = notifier.next(pause.signal).catch(() => undefined)
      await task()
      await notified
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      pause.cancel()
    }
  }
}
