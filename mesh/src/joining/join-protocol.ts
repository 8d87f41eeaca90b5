import { MeshError } from '../mesh-error.ts'
import { exchangeFrames, respondInFrames } from '../transport/frame-exchange.ts'
import type { FrameProtocol, FrameStream } from '../transport/streams.ts'
import { MAX_JOIN_REQUEST_BYTES, MAX_JOIN_RESPONSE_BYTES } from '../trust/join-messages.ts'

/**
 * Protocol for joining and renewing: a one-frame request, a multi-frame response, then the stream closes. Frames are
 * small because unauthenticated peers can send them.
 */
export const JOIN_PROTOCOL: FrameProtocol = {
  name: '/muster/join/1',
  maxFrameBytes: 16 * 1024,
  deadlineMs: 30_000,
  maxPerPeer: 2,
  isOpenToNonMembers: true,
}

/** Sends a request and receives the response. @throws {MeshError} unreachable, too-large, malformed */
export function exchangeJoin(stream: FrameStream, request: Uint8Array): Promise<Uint8Array> {
  return exchangeFrames(stream, request, MAX_JOIN_RESPONSE_BYTES)
}

/**
 * Receives a request; undefined when the stream ends without one. @throws {MeshError} unreachable, too-large, malformed
 */
export async function receiveJoinRequest(stream: FrameStream): Promise<Uint8Array | undefined> {
  const request = await stream.receive()
  if (request !== undefined && request.length > MAX_JOIN_REQUEST_BYTES) {
    throw new MeshError(
      'too-large',
      `The join request has ${request.length} bytes; the limit is ${MAX_JOIN_REQUEST_BYTES}`,
    )
  }
  return request
}

/** @throws {MeshError} unreachable - the other side did not wait for the response */
export function sendJoinResponse(stream: FrameStream, response: Uint8Array): Promise<void> {
  return respondInFrames(stream, response, JOIN_PROTOCOL.maxFrameBytes)
}
