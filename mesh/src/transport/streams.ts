import type { PeerId } from '../trust/membership.ts'

/**
 * A bidirectional stream of frames with one peer. Frames arrive complete and in order; on the wire each has a length
 * prefix.
 */
export interface FrameStream {
  /** PeerId proven by the connection. */
  readonly peer: PeerId
  /**
   * Resolves when the stream can take the next frame, which applies backpressure to the sender.
   *
   * @throws {MeshError} unreachable - the stream has ended; too-large - over the protocol's limit
   */
  send(frame: Uint8Array): Promise<void>
  /**
   * Returns the next frame; undefined after the other side has closed.
   *
   * @throws {MeshError} unreachable - the connection was lost or the deadline exceeded; too-large, malformed - the
   * other side violates the protocol, and the stream is reset
   */
  receive(): Promise<Uint8Array | undefined>
  /** Closes the sending direction; frames already sent still arrive. */
  close(): Promise<void>
  /** Aborts both directions. */
  reset(): void
}

/** A protocol on frame streams, with its limits. */
export interface FrameProtocol {
  /** For example `/muster/sync/1`. */
  readonly name: string
  readonly maxFrameBytes: number
  /** Maximum lifetime of a stream. */
  readonly deadlineMs: number
  /** Concurrent streams of one peer; further ones are reset. */
  readonly maxPerPeer: number
  /** Whether peers without a valid certificate may open it. */
  readonly isOpenToNonMembers?: boolean
}

/** Frame streams of one cluster at one node. */
export interface Streams {
  /**
   * Opens a stream; dials the peer if there is no connection.
   *
   * @param addresses - multiaddrs to dial; the remembered ones if left out
   * @throws {MeshError} unreachable - no connection in time, or the peer does not support the protocol; refused - one
   * of the two does not admit the other
   */
  open(
    peer: PeerId,
    protocol: FrameProtocol,
    options?: { readonly addresses?: readonly string[]; readonly signal?: AbortSignal },
  ): Promise<FrameStream>
  /** Serves the streams that peers open. A stream is closed when `respond` resolves, and reset when it rejects. */
  serve(protocol: FrameProtocol, handler: (stream: FrameStream) => Promise<void>): void
}
