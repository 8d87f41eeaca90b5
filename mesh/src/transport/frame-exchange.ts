import { MeshError } from '../mesh-error.ts'
import type { FrameStream } from './streams.ts'

/*
 * One request in one frame, and an answer in as many as it needs, up to the end of the stream. So a protocol that is open
 * to non-members can have small frames and long answers.
 */

/** Sends a request and receives the answer. @throws {MeshError} unreachable, too-large, malformed */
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
      throw new MeshError('too-large', `The answer has an empty frame or more than ${maxResponseBytes} bytes`)
    }
    pieces.push(piece)
  }
  if (length === 0) throw new MeshError('unreachable', 'The other side closed the connection without an answer')
  return Uint8Array.from(Buffer.concat(pieces))
}

/** @throws {MeshError} unreachable - the other side did not wait for the answer */
export async function respondInFrames(stream: FrameStream, response: Uint8Array, maxFrameBytes: number): Promise<void> {
  for (let start = 0; start < response.length; start += maxFrameBytes) {
    await stream.send(response.subarray(start, start + maxFrameBytes))
  }
  await stream.close()
}
