import { type Clock, intervalSignal } from '../time/clock.ts'
import type { Notifier } from './notifier.ts'

/** Options for `runOnNotify`. */
export interface RunOnNotifyOptions {
  readonly notifier: Notifier
  /** Maximum time between runs if there is no notification. */
  readonly intervalMs: number
  readonly clock: Clock
  readonly signal: AbortSignal
}

/**
 * Runs a task immediately and after each notification, until the signal aborts. A notification during a run triggers
 * another run, so the task always sees the latest state.
 *
 * @throws errors of the task, unless the signal has aborted
 */
export async function runOnNotify(
  task: () => Promise<void> | void,
  { notifier, intervalMs, clock, signal }: RunOnNotifyOptions,
): Promise<void> {
  while (!signal.aborted) {
    const pause = intervalSignal(clock, intervalMs, signal)
    try {
      // Subscribe before running the task, so that no notification is missed.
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
