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
 * Cluster owners contact cloud agents directly while the coordinator is down. Owners are not members of any cluster, so
 * both ends attach the protocol to a pseudo-cluster that has no members.
 */

const NAME = 'orders'
/** Protocol for orders. Frames are small because requests come from non-members; a response may span several. */
const PROTOCOL: FrameProtocol = {
  name: '/muster/order/1',
  maxFrameBytes: 64 * 1024,
  deadlineMs: 30_000,
  maxPerPeer: 2,
  isOpenToNonMembers: true,
}
/** Maximum response size. It fits several clouds of 2000 machines each. */
const MAX_RESPONSE_BYTES = 16 * 1024 * 1024
/** Rate limit per peer. A CLI command sends a few requests, or polls every two seconds. */
const PEER_RATE: Rate = { perSecond: 2, burst: 20 }
/** Maximum number of concurrent requests. */
const MAX_REQUESTS = 32

/** Maximum size of a request. */
export const MAX_ORDER_BYTES = PROTOCOL.maxFrameBytes

const NO_MEMBERS: AdmissionGate = {
  hello: () => undefined,
  async admit() {
    throw new MeshError('refused', 'The order protocol has no members')
  },
  isAdmitted: () => false,
  receive: async () => ({ verdict: 'ignore' }),
}

/** Sends requests to cloud agents. */
export interface OrderClient {
  /**
   * Sends a request to an agent. The connection authenticates the response as coming from this PeerId.
   *
   * @param addresses - multiaddrs of the agent
   * @throws {MeshError} unreachable, too-large; the signal's reason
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
 * Serves owners' orders until the host stops. Requests over the rate or concurrency limit get no response.
 *
 * @param handler - must authenticate the sender from the request itself; if it rejects, no response is sent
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
