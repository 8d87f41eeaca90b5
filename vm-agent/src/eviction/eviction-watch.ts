import { aborted } from '@muster/runtime/async/aborted.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { EvictionNotice, EvictionSource } from './eviction-source.ts'

/** Dependencies of `createEvictionWatch`. */
export interface EvictionWatchDeps {
  readonly clock: Clock
  readonly log: Log
  readonly source: EvictionSource
  /** Leaves the cluster shortly before the machine is terminated. */
  leave(): Promise<void>
}

/** Tracks whether the cloud is evicting this machine. */
export interface EvictionWatch {
  readonly service: Service
  /** Returns null if there is no notice, and undefined if that is not yet known or this is not a spot machine. */
  notice(): EvictionNotice | null | undefined
  /** Calls the listener when the notice has changed. @returns a function that unsubscribes */
  onChange(listener: () => void): () => void
}

/** Polling interval, as recommended by AWS. A notice arrives two minutes before termination. */
const POLL_INTERVAL_MS = 5_000
/** How long before termination the machine leaves the cluster, so that other members need not wait for a timeout. */
const LEAVE_BEFORE_MS = 20_000
/** How long before termination the jobs are requeued, which leaves them time to save their work. */
const REQUEUE_BEFORE_MS = 90_000
/** Number of attempts to detect a spot machine. The metadata service may come up after the agent. */
const FIRST_TRIES = 5

/** Whether the machine has an eviction notice and must stop accepting work. */
export function isEvicted({ notice }: Pick<EvictionWatch, 'notice'>): boolean {
  return notice() !== undefined && notice() !== null
}

/** When the jobs must be requeued, in epoch milliseconds. Infinite unless a notice names the machine's end. */
export function requeueTimeOf({ notice }: Pick<EvictionWatch, 'notice'>): number {
  return (notice()?.endsAt ?? Number.POSITIVE_INFINITY) - REQUEUE_BEFORE_MS
}

/** Polls for eviction notices if this is a spot machine. */
export function createEvictionWatch({ clock, log, source, leave }: EvictionWatchDeps): EvictionWatch {
  const listeners = new Set<() => void>()
  let notice: EvictionNotice | null | undefined
  let hasLeft = false

  const note = (next: EvictionNotice | null) => {
    if (JSON.stringify(next) === JSON.stringify(notice)) return
    if (next !== null) log.warn(factsOf(next), 'received an eviction notice from the cloud')
    else if (notice !== undefined) log.info({}, 'the eviction notice was withdrawn')
    notice = next
    for (const listener of listeners) listener()
  }

  const poll = async (signal: AbortSignal) => {
    try {
      note((await source.read(signal)) ?? null)
    } catch (error) {
      signal.throwIfAborted()
      log.debug({ error }, 'cannot check for an eviction notice')
    }
    const endsAt = notice?.endsAt ?? Number.POSITIVE_INFINITY
    if (hasLeft || clock.now() < endsAt - LEAVE_BEFORE_MS) return
    hasLeft = true
    await leave()
  }

  const isSpot = async (signal: AbortSignal): Promise<boolean> => {
    for (let tries = 0; tries < FIRST_TRIES; tries += 1) {
      try {
        return await source.isSpot(signal)
      } catch (error) {
        signal.throwIfAborted()
        log.debug({ error }, 'cannot determine whether this is a spot machine')
        await clock.sleep(POLL_INTERVAL_MS, signal)
      }
    }
    return false
  }

  return {
    notice: () => notice,
    onChange(listener) {
      listeners.add(listener)
      return () => void listeners.delete(listener)
    },
    service: {
      name: 'evictions',
      async run({ signal, ready }) {
        ready()
        try {
          if (!(await isSpot(signal))) return void (await aborted(signal))
          while (!signal.aborted) {
            await poll(signal)
            await clock.sleep(POLL_INTERVAL_MS, signal)
          }
        } catch (error) {
          if (!signal.aborted) throw error
        }
      },
    },
  }
}

function factsOf({ from, endsAt }: EvictionNotice) {
  return { from, endsAt: endsAt === undefined ? undefined : isoTime(endsAt) }
}
