import type { Rate } from '@muster/runtime/async/token-bucket.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { MeshError } from '../mesh-error.ts'
import { createPeerRates } from '../transport/peer-rates.ts'
import type { Streams } from '../transport/streams.ts'
import type { Issuer } from '../trust/issuer.ts'
import { encodeJoinResponse } from '../trust/join-messages.ts'
import type { PeerId } from '../trust/membership.ts'
import type { RefusalCause, RefusalCounter } from '../trust/refusals.ts'
import { JOIN_PROTOCOL, receiveJoinRequest, sendJoinResponse } from './join-protocol.ts'

/** Rate limit per peer. A machine sends one request, and retries only if the response was lost. */
const PEER_RATE: Rate = { perSecond: 0.2, burst: 10 }
const RETRY_AFTER_MS = 10_000
/** Maximum number of concurrent join requests. Each waits for the disk, and possibly for the cloud. */
const MAX_CONCURRENT_REQUESTS = 512

/** Dependencies of `serveJoin`. */
export interface ServeJoinDeps {
  readonly issuer: Pick<Issuer, 'respond'>
  readonly clock: Pick<Clock, 'monotonic'>
  readonly log: Log
  /** The issuer's counter. */
  readonly refusals: RefusalCounter
}

/** Serves join requests from new machines and renewals from members, and counts refusals. */
export function serveJoin(streams: Pick<Streams, 'serve'>, deps: ServeJoinDeps): void {
  const { issuer, clock, log, refusals } = deps
  const isWithinRate = createPeerRates(clock, PEER_RATE)
  let inFlight = 0

  const respondTo = async (request: Uint8Array, peer: PeerId): Promise<Uint8Array> => {
    const refuse = (cause: RefusalCause) => {
      refusals.count(cause, { peer })
      return encodeJoinResponse({ outcome: 'refused', cause, retryAfterMs: RETRY_AFTER_MS })
    }
    if (!isWithinRate(peer)) return refuse('rate-limited')
    if (inFlight > MAX_CONCURRENT_REQUESTS) return refuse('try-later')
    return issuer.respond(request, peer)
  }

  streams.serve(JOIN_PROTOCOL, async (stream) => {
    inFlight += 1
    try {
      const request = await receiveJoinRequest(stream)
      if (request === undefined) return
      await sendJoinResponse(stream, await respondTo(request, stream.peer))
    } catch (error) {
      // Errors of the peer or the connection are expected; others are bugs.
      if (!(error instanceof MeshError)) log.error({ error, peer: stream.peer }, 'failed to handle a join request')
      throw error
    } finally {
      inFlight -= 1
    }
  })
}
