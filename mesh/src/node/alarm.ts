import type { Clock } from '@muster/runtime/time/clock.ts'

/** A wait that can be shortened while it lasts. */
export interface Alarm {
  /** Resolves at that monotonic time, or earlier after `advanceTo`. @throws `signal.reason` */
  wait(until: number, signal: AbortSignal): Promise<void>
  /** Ends the current wait at that time if it is earlier. */
  advanceTo(until: number): void
}

/** Creates an alarm without a pending wait. */
export function createAlarm(clock: Pick<Clock, 'monotonic' | 'sleep'>): Alarm {
  let due = Number.POSITIVE_INFINITY
  let shortened: AbortController | undefined
  return {
    async wait(until, signal) {
      due = until
      const end = () => shortened?.abort()
      // Added and removed for each wait, because the signal lives as long as the process.
      signal.addEventListener('abort', end)
      try {
        while (clock.monotonic() < due && !signal.aborted) {
          shortened = new AbortController()
          await clock.sleep(due - clock.monotonic(), shortened.signal).catch(() => undefined)
        }
      } finally {
        signal.removeEventListener('abort', end)
      }
      signal.throwIfAborted()
    },
    advanceTo(until) {
      if (until >= due) return
      due = until
      shortened?.abort()
    },
  }
}
