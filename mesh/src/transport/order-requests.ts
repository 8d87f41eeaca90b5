import type { Rate } from '@muster/runtime/async/token-bucket.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { MeshError } from '../mesh-error.ts'
import type { PeerId } from '../trust/membership.ts'
import { exchangeFrames, respondInFrames } from './frame-exchange.ts'
import type { AdmissionGate, NetworkHost } from './network-host.ts'
import { createPeerRates } from './peer-rates.ts'
import { resetOnAbort } from './reset-on-abort.ts'
import type { FrameProtocol } from './streams.ts'

/*
 * Owners of clusters speak with cloud agents while the coordinator is away. They are members of no cluster, so their
 * requests are no matter of one: both ends open the protocol in a name of its own, in which nobody is a member.
 */

const NAME = 'orders'
/** Requests come from strangers and are small; a long answer takes several frames. */
const PROTOCOL: FrameProtocol = {
  name: '/muster/order/1',
  maxFrameBytes: 64 * 1024,
  deadlineMs: 30_000,
  maxPerPeer: 2,
  isOpenToNonMembers: true,
}
/** Several clouds of 2000 machines each. */
const MAX_RESPONSE_BYTES = 16 * 1024 * 1024
/** Requests of one peer: a command asks a few times, or watches every other second. */
const PEER_RATE: Rate = { perSecond: 2, burst: 20 }
/** Requests that are answered at the same time. */
const MAX_REQUESTS = 32

/** Longest request in bytes. */
export const MAX_ORDER_BYTES = PROTOCOL.maxFrameBytes

const NO_MEMBERS: AdmissionGate = {
  hello: () => undefined,
  async admit() {
    throw new MeshError('refused', 'Nobody is a member here')
  },
  isAdmitted: () => false,
  receive: async () => ({ verdict: 'ignore' }),
}

/** Sends requests to cloud agents. */
export interface OrderClient {
  /**
   * Asks an agent; its answer is from whoever has the key of this PeerId.
   *
   * @param addresses - multiaddrs at which it may be reached
   * @throws {MeshError} unreachable, too-large; the reason of the signal
   */
  send(peer: PeerId, addresses: readonly string[], request: Uint8Array, signal: AbortSignal): Promise<Uint8Array>
}

/** Creates the client on a host that has no other use for orders. */
export function createOrderClient(host: Pick<NetworkHost, 'attach'>): OrderClient {
  const { streams } = host.attach(NAME, NO_MEMBERS, () => undefined)
  return {
    async send(peer, addresses, request, signal) {
      const stream = await streams.open(peer, PROTOCOL, { addresses, signal })
      return await resetOnAbort(stream, signal, () => exchangeFrames(stream, request, MAX_RESPONSE_BYTES))
    },
  }
}

/**
 * Answers requests of owners until the host stops. A peer that asks too often, and everybody while there is too much to do,
 * is cut off without an answer.
 *
 * @param answer - has to check who asks by what the request says; when it rejects, there is no answer
 */
export function serveOrders(
  host: Pick<NetworkHost, 'attach'>,
  clock: Pick<Clock, 'monotonic'>,
  handler: (request: Uint8Array) => Promise<Uint8Array>,
): void {
  const isWithinRate = createPeerRates(clock, PEER_RATE)
  let requests = 0
  host
    .attach(NAME, NO_MEMBERS, () => undefined)
    .streams.serve(PROTOCOL, async (stream) => {
      if (!isWithinRate(stream.peer) || requests >= MAX_REQUESTS) throw new MeshError('refused', 'Too many requests')
      requests += 1
      try {
        const request = await stream.receive()
        if (request !== undefined) await respondInFrames(stream, await handler(request), PROTOCOL.maxFrameBytes)
      } finally {
        requests -= 1
      }
    })
}
