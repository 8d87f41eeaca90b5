import type { Clock } from '../src/time/clock.ts'

/** A clock that stands still until `advance` is called. Wall and monotonic time move together. */
export interface VirtualClock extends Clock {
  /**
   * Advances time, waking sleepers in order of due time and then of arrival. Work that a sleeper starts runs before the
   * next one wakes.
   */
  advance(ms: number): Promise<void>
  /** Moves the wall clock alone, as an administrator or NTP would. */
  jump(ms: number): void
  /** Number of pending sleeps. */
  readonly pending: number
}

interface Sleeper {
  readonly wakeAt: number
  readonly order: number
  readonly wake: () => void
}

/** Runs all ready promises and their follow-ups, without real time passing. */
async function settleAll(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await new Promise<void>((resolve) => setImmediate(resolve))
}

/**
 * A settle function that is 40 times faster, for code that only awaits this clock and other promises (no files, sockets
 * or threads). A `nextTick` scheduled from a promise job fires once the microtask queue is empty.
 */
export async function settlePromises(): Promise<void> {
  await undefined
  await new Promise<void>((resolve) => process.nextTick(resolve))
}

/**
 * Creates a virtual clock whose wall time starts at `startMs` (default 2026-01-01T00:00:00Z).
 *
 * @param settle - waits until nothing is left to do at one moment
 */
export function createVirtualClock(startMs: number = Date.UTC(2026, 0, 1), settle = settleAll): VirtualClock {
  let elapsed = 0
  let wallOffset = startMs
  let order = 0
  const sleepers = new Set<Sleeper>()

  function nextDue(until: number): Sleeper | undefined {
    let first: Sleeper | undefined
    for (const sleeper of sleepers) {
      if (sleeper.wakeAt > until) continue
      const isEarlier = first === undefined || sleeper.wakeAt < first.wakeAt
      if (isEarlier || (sleeper.wakeAt === first?.wakeAt && sleeper.order < first.order)) first = sleeper
    }
    return first
  }

  function sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) {
        reject(signal.reason)
        return
      }
      const onAbort = () => {
        sleepers.delete(sleeper)
        reject(signal?.reason)
      }
      const sleeper: Sleeper = {
        wakeAt: elapsed + Math.max(0, ms),
        order: order++,
        wake() {
          sleepers.delete(sleeper)
          signal?.removeEventListener('abort', onAbort)
          resolve()
        },
      }
      signal?.addEventListener('abort', onAbort, { once: true })
      sleepers.add(sleeper)
    })
  }

  return {
    now: () => wallOffset + elapsed,
    monotonic: () => elapsed,
    sleep,
    async advance(ms) {
      const until = elapsed + ms
      await settle()
      for (let due = nextDue(until); due !== undefined; due = nextDue(until)) {
        elapsed = Math.max(elapsed, due.wakeAt)
        due.wake()
        await settle()
      }
      elapsed = until
    },
    jump(ms) {
      wallOffset += ms
    },
    get pending() {
      return sleepers.size
    },
  }
}
