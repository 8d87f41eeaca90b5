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

/** Requests of one peer: a machine asks once, and again when the answer was lost. */
const PEER_RATE: Rate = { perSecond: 0.2, burst: 10 }
const RETRY_AFTER_MS = 10_000
/** Parallel conversations; each waits for the disk, and perhaps for the cloud. */
const MAX_CONVERSATIONS = 512

/** Dependencies of `serveJoin`. */
export interface ServeJoinDeps {
  readonly issuer: Pick<Issuer, 'respond'>
  readonly clock: Pick<Clock, 'monotonic'>
  readonly log: Log
  /** The issuer's counter. */
  readonly refusals: RefusalCounter
}

/** Answers join requests of strangers and renewals of members, and counts refusals. */
export function serveJoin(streams: Pick<Streams, 'serve'>, deps: ServeJoinDeps): void {
  const { issuer, clock, log, refusals } = deps
  const isWithinRate = createPeerRates(clock, PEER_RATE)
  let conversations = 0

  const respondTo = async (request: Uint8Array, peer: PeerId): Promise<Uint8Array> => {
    const refuse = (cause: RefusalCause) => {
      refusals.count(cause, { peer })
      return encodeJoinResponse({ outcome: 'refused', cause, retryAfterMs: RETRY_AFTER_MS })
    }
    if (!isWithinRate(peer)) return refuse('rate-limited')
    if (conversations > MAX_CONVERSATIONS) return refuse('try-later')
    return issuer.respond(request, peer)
  }

  streams.serve(JOIN_PROTOCOL, async (stream) => {
    conversations += 1
    try {
      const request = await receiveJoinRequest(stream)
      if (request === undefined) return
      await sendJoinResponse(stream, await respondTo(request, stream.peer))
    } catch (error) {
      // Errors of the peer or the connection are expected; others are bugs.
      if (!(error instanceof MeshError)) log.error({ error, peer: stream.peer }, 'cannot answer a join request')
      throw error
    } finally {
      conversations -= 1
    }
  })
}
