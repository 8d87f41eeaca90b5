import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { Event } from '@muster/protocol/wire/coordinator/events.ts'
import { intervalSignal, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import type { Parts } from '../parts.ts'

/** Idle time after which a comment is sent, so that proxies keep the connection open. */
const HEARTBEAT_MS = 15_000
/** The reconnection delay sent to clients. */
const RETRY_MS = 2000
/** Events per batch. The next batch is read only after the client has consumed this one. */
const BATCH = 100
/** A client that reads nothing for this long is disconnected. It can replay the missed events. */
const STALL_MS = 60_000

/** The parameters of one event stream. */
export interface StreamRequest {
  readonly principal: AccountPrincipal
  /** Last sequence the client has seen; absent: from now on. */
  readonly after: number | undefined
  readonly signal: AbortSignal
}

/**
 * Writes an account's events to an open response until the signal aborts, the client stalls, or its session or token
 * ends.
 *
 * At most one batch is buffered for a slow client; the rest stays in the event log.
 */
export async function streamEvents(parts: Parts, out: ServerResponse, request: StreamRequest): Promise<void> {
  const { principal, signal } = request
  const { accountId } = principal
  const subscription = parts.wakeups.subscribe(accountId)
  try {
    out.write(`retry: ${RETRY_MS}\n\n`)
    let position = await startOf(parts, out, request)
    while (!signal.aborted) {
      // Check before reading, so that the sign-out event is still delivered.
      const isSignedIn = await parts.guards.isStillSignedIn(principal)
      const events = await parts.store.read.events.after(accountId, position, BATCH)
      for (const event of events) out.write(encodeEvent(event))
      position = events.at(-1)?.sequence ?? position
      if (!(await isDrained(parts, out, signal))) return
      if (!isSignedIn) return
      if (events.length > 0) continue
      const heartbeat = intervalSignal(parts.clock, HEARTBEAT_MS, signal)
      await subscription.wait(heartbeat.signal)
      heartbeat.cancel()
      if (heartbeat.signal.aborted && !signal.aborted) out.write(': still here\n\n')
    }
  } finally {
    subscription.close()
  }
}

/** One event in the format of server-sent events. */
function encodeEvent(event: Event): string {
  return `id: ${event.sequence}\nevent: ${event.type}\ndata: ${JSON.stringify(event)}\n\n`
}

/** Returns the start position, and sends `resync` if the missed events cannot be replayed. */
async function startOf(
  parts: Parts,
  out: ServerResponse,
  { principal: { accountId }, after }: StreamRequest,
): Promise<number> {
  const { events } = parts.store.read
  const { latest, prunedThrough } = await events.bounds(accountId)
  if (after === undefined) return latest
  const { replayedEvents } = parts.limits
  if (after >= prunedThrough && after <= latest && latest - after <= replayedEvents) return after
  out.write(`id: ${latest}\nevent: resync\ndata: ${JSON.stringify({ sequence: latest })}\n\n`)
  return latest
}

/** Waits for the response to drain. @returns false if the client timed out or disconnected */
async function isDrained(parts: Parts, out: ServerResponse, signal: AbortSignal): Promise<boolean> {
  if (!out.writableNeedDrain) return true
  const patience = timeoutSignal(parts.clock, STALL_MS, signal)
  try {
    await once(out, 'drain', { signal: patience.signal })
    return true
  } catch {
    // Disconnect, shutdown or timeout: end the stream, and the client replays.
    return false
  } finally {
    patience.cancel()
  }
}
