import type { PeerId } from '../trust/membership.ts'

/** An event at one node. Events are delivered one after the other, and none after the node was closed. */
export type TransportEvent<Request, Response, Message> =
  /** The first connection with mutual admission is open, whichever side dialed. */
  | { readonly type: 'connected'; readonly peer: PeerId }
  /**
   * The last such connection has closed; `isGraceful` when one end did so deliberately. Exactly one follows each
   * `connected`.
   */
  | { readonly type: 'disconnected'; readonly peer: PeerId; readonly isGraceful: boolean }
  /** Whether a connected peer is only reached through a relay. Follows `connected` if so, and each change. */
  | { readonly type: 'routed'; readonly peer: PeerId; readonly isRelayed: boolean }
  /**
   * A dial has failed. A successful one ends with `connected`, or with `routed` if it replaced a relayed connection.
   */
  | { readonly type: 'dial-failed'; readonly peer: PeerId }
  /** A request has arrived. Call `respond` with the same id, or let it time out. */
  | { readonly type: 'requested'; readonly peer: PeerId; readonly id: number; readonly body: Request }
  /** Exactly one of these two follows each request, within its timeout. */
  | { readonly type: 'responded'; readonly peer: PeerId; readonly id: number; readonly body: Response }
  | { readonly type: 'request-failed'; readonly peer: PeerId; readonly id: number }
  /** mDNS has found a peer in the same network segment; it may belong to another cluster. */
  | { readonly type: 'discovered'; readonly peer: PeerId; readonly addresses: readonly string[] }
  /** A message on a subscribed topic; decoded, verified and accepted by the topic's validator. */
  | { readonly type: 'message'; readonly topic: string; readonly message: Message }

/**
 * The network as one member uses it; implemented with libp2p and by the simulator.
 *
 * Calls return immediately and never throw for failures of the network; events report the outcome. Requests are
 * reliable while the connection is open, but two requests may overtake each other. Messages on topics are best effort:
 * they can be lost, delayed, duplicated and reordered, and the publisher does not receive its own.
 */
export interface Transport<Request, Response, Message> {
  readonly self: PeerId
  /**
   * Does nothing if a direct connection is open or being dialed. A peer behind a relay is dialed at its direct
   * addresses.
   */
  dial(peer: PeerId, addresses: readonly string[]): void
  hangUp(peer: PeerId): void
  /** Sends a request on an open connection, or dials within the same timeout. `id` is chosen by the caller. */
  request(peer: PeerId, id: number, body: Request, timeoutMs: number): void
  respond(peer: PeerId, id: number, body: Response): void
  subscribe(topic: string): void
  publish(topic: string, message: Message): void
}
