import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import {
  MAX_PING_TIMEOUT_MS,
  PING_INTERVAL_MS,
  PING_TIMEOUT_MS,
  PING_TIMEOUT_ROUND_TRIPS,
  RTT_INTERVAL_MS,
} from '../limits.ts'

/**
 * Weight of the latest round trip in the moving average. Load only makes a round trip look longer, so shorter ones
 * count more.
 */
const LONGER_WEIGHT = 1 / 8
const SHORTER_WEIGHT = 1 / 2
/** Timer delay above which this process counts as stalled, so that the peer is not blamed for the silence. */
const STALL_MS = 1_000

/** Detects silent peers and measures the round trip. */
export interface KeepAlive {
  /** Something has arrived from the peer. */
  seen(): void
  /** The response to a ping has arrived. */
  ponged(number: number): void
  /** Milliseconds since something last arrived. */
  silentMs(): number
  /** Moving average in milliseconds; undefined before the first response. */
  rttMs(): number | undefined
  /** Runs until the signal aborts; resolves false when the peer is gone, true when aborted. */
  run(signal: AbortSignal): Promise<boolean>
}

/** Dependencies of `createKeepAlive`. */
export interface KeepAliveDeps {
  readonly clock: Clock
  readonly random: Pick<Random, 'fraction'>
  readonly ping: (number: number) => void
}

/**
 * Creates the keep-alive for one connection. Whichever end notices silence first sends a ping, which also resets the
 * other end's timer. A connection therefore costs one ping per interval, not two.
 */
export function createKeepAlive({ clock, random, ping }: KeepAliveDeps): KeepAlive {
  let lastSeenAt = clock.monotonic()
  let measuredAt = Number.NEGATIVE_INFINITY
  let rttMs: number | undefined
  /** Latest unanswered ping. Its response may arrive after the timeout, and then shows how slow the connection is. */
  let pendingPing: { readonly number: number; readonly at: number } | undefined
  let count = 0
  const sendPing = () => {
    count += 1
    pendingPing = { number: count, at: clock.monotonic() }
    ping(count)
  }
  /** Sends a ping and waits whether anything arrives within the timeout. */
  const isThere = async (signal: AbortSignal): Promise<boolean> => {
    sendPing()
    for (;;) {
      const before = clock.monotonic()
      const timeoutMs = stretched(clock, pingTimeoutMs(rttMs))
      await clock.sleep(timeoutMs, signal)
      if (lastSeenAt > before) return true
      if (clock.monotonic() - before < timeoutMs + STALL_MS) return false
    }
  }
  const silentMs = () => clock.monotonic() - lastSeenAt
  const watch = async (signal: AbortSignal): Promise<boolean> => {
    while (await isThere(signal)) {
      // Jitter, so that the two ends do not ping at the same moment.
      const dueMs = PING_INTERVAL_MS * (1 - 0.1 * random.fraction())
      const isMeasured = () => clock.monotonic() - measuredAt < RTT_INTERVAL_MS
      while (silentMs() < dueMs - 1 && isMeasured()) await clock.sleep(dueMs - silentMs(), signal)
    }
    return false
  }
  return {
    seen() {
      lastSeenAt = clock.monotonic()
    },
    ponged(number) {
      if (pendingPing?.number !== number) return
      const now = clock.monotonic()
      const latest = now - pendingPing.at
      const before = rttMs ?? latest
      rttMs = before + (latest - before) * (latest < before ? SHORTER_WEIGHT : LONGER_WEIGHT)
      measuredAt = now
      pendingPing = undefined
    },
    silentMs,
    rttMs: () => rttMs,
    run: (signal) =>
      watch(signal).catch((error: unknown) => {
        if (signal.aborted) return true
        throw error
      }),
  }
}

/** @param rttMs - undefined right after the connection was opened */
function pingTimeoutMs(rttMs: number | undefined): number {
  const fitting = rttMs === undefined ? MAX_PING_TIMEOUT_MS : rttMs * PING_TIMEOUT_ROUND_TRIPS
  return Math.min(MAX_PING_TIMEOUT_MS, Math.max(PING_TIMEOUT_MS, fitting))
}
