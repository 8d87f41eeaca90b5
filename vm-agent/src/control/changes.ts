import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { type Clock, intervalSignal } from '@muster/runtime/time/clock.ts'

/** Subscribes to changes and latches them, so that one that occurs between two waits is not lost. */
export function listenForChange(subscribe: (notify: () => void) => () => void) {
  const notifier = createNotifier()
  let hasChanged = false
  const stop = subscribe(() => {
    hasChanged = true
    notifier.notify()
  })
  return {
    stop,
    /** Resolves after a change, or after `limitMs`. */
    async wait(clock: Clock, limitMs: number | undefined, signal: AbortSignal): Promise<void> {
      const deadline = limitMs === undefined ? undefined : intervalSignal(clock, limitMs, signal)
      try {
        if (!hasChanged) await notifier.next(deadline?.signal ?? signal)
      } catch (error) {
        if (deadline === undefined || signal.aborted) throw error
      } finally {
        deadline?.cancel()
        hasChanged = false
      }
    },
  }
}
