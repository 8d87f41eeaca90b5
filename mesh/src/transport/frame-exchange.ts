import { MeshError } from '../mesh-error.ts'
import type { FrameStream } from './streams.ts'

/*
 * The request is one frame, and the response is all frames up to the end of the stream. This lets a protocol that is
 * open to non-members combine small frames with large responses.
 */

/** Sends a request and receives the response. @throws {MeshError} unreachable, too-large, malformed */
export async function exchangeFrames(
  stream: FrameStream,
  request: Uint8Array,
  maxResponseBytes: number,
): Promise<Uint8Array> {
  await stream.send(request)
  await stream.close()
  const pieces: Uint8Array[] = []
  let length = 0
  for (let piece = await stream.receive(); piece !== undefined; piece = await stream.receive()) {
    length += piece.length
    if (piece.length === 0 || length > maxResponseBytes) {
      stream.reset()
      throw new MeshError('too-large', `The response has an empty frame or exceeds ${maxResponseBytes} bytes`)
    }
    pieces.push(piece)
  }
  if (length === 0) throw new MeshError('unreachable', 'The peer closed the connection without a response')
  return Uint8Array.from(Buffer.concat(pieces))
}

/** @throws {MeshError} unreachable - the other side did not wait for the response */
export async function respondInFrames(stream: FrameStream, response: Uint8Array, maxFrameBytes: number): Promise<void> {
  for (let start = 0; start < response.length; start += maxFrameBytes) {
    await stream.send(response.subarray(start, start + maxFrameBytes))
  }
  await stream.close()
}
