import { MeshError } from '../../../mesh-error.ts'

/** Length prefix of a frame: 4 bytes, big endian. */
export const LENGTH_BYTES = 4

/** Reassembles frames from chunks of bytes. */
export interface FrameReader {
  push(bytes: Uint8Array): void
  /**
   * Returns the next complete frame, or undefined.
   *
   * @throws {MeshError} too-large - the announced length is above the limit; the frame is not buffered
   */
  take(): Uint8Array | undefined
  /** Buffered bytes, of complete and partial frames. */
  readonly size: number
  /** Whether no part of a frame is buffered. */
  isEmpty(): boolean
}

/** @param maxFrameBytes - called for each frame, as the first may have another limit */
export function createFrameReader(maxFrameBytes: () => number): FrameReader {
  const chunks: Uint8Array[] = []
  let size = 0
  /** Length of the current frame, once its prefix was read. */
  let frameLength: number | undefined
  const consume = (count: number) => {
    const result = new Uint8Array(count)
    let filled = 0
    while (filled < count) {
      const first = chunks[0]
      if (first === undefined) break
      const part = first.subarray(0, count - filled)
      result.set(part, filled)
      filled += part.length
      if (part.length === first.length) chunks.shift()
      else chunks[0] = first.subarray(part.length)
    }
    size -= count
    return result
  }
  return {
    push(bytes) {
      if (bytes.length === 0) return
      chunks.push(bytes)
      size += bytes.length
    },
    take() {
      if (frameLength === undefined) {
        if (size < LENGTH_BYTES) return undefined
        frameLength = new DataView(consume(LENGTH_BYTES).buffer).getUint32(0)
        if (frameLength > maxFrameBytes()) {
          throw new MeshError('too-large', `A frame of ${frameLength} bytes exceeds the limit of ${maxFrameBytes()}`)
        }
      }
      if (size < frameLength) return undefined
      const frame = consume(frameLength)
      frameLength = undefined
      return frame
    },
    isEmpty: () => size === 0 && frameLength === undefined,
    get size() {
      return size
    },
  }
}

/** Puts the length prefix in front of a frame. */
export function prefixed(frame: Uint8Array): Uint8Array {
  const whole = new Uint8Array(LENGTH_BYTES + frame.length)
  new DataView(whole.buffer).setUint32(0, frame.length)
  whole.set(frame, LENGTH_BYTES)
  return whole
}
