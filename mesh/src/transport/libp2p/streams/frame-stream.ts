import type { Stream } from '@libp2p/interface'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { MeshError } from '../../../mesh-error.ts'
import type { PeerId } from '../../../trust/membership.ts'
import type { FrameProtocol, FrameStream } from '../../streams.ts'
import { READ_AHEAD_BYTES } from '../limits.ts'
import { createFrameReader, type FrameReader, prefixed } from './frame-reader.ts'

/** A frame stream whose end can be awaited. */
export interface OpenFrameStream extends FrameStream {
  /** Resolves when the stream has ended in any way; never rejects. */
  readonly ended: Promise<void>
}

/** Limits of a frame stream. `deadlineMs` may be infinite. */
export type FrameBounds = Pick<FrameProtocol, 'name' | 'maxFrameBytes' | 'deadlineMs'>

interface Reading {
  readonly reader: FrameReader
  failure: MeshError | undefined
  /** The other side has closed its direction. */
  isFinished: boolean
  /** libp2p is delivering the bytes it buffered during a pause. */
  isResuming: boolean
  /** Waiting readers; called on any change. */
  readonly waiting: Set<() => void>
}

/**
 * Creates a frame stream on a libp2p stream. Call it in the same turn in which libp2p hands out the stream, or bytes
 * are lost. While the reader is slow, the sender is paused.
 */
export function createFrameStream(stream: Stream, peer: PeerId, bounds: FrameBounds, clock: Clock): OpenFrameStream {
  const ended = Promise.withResolvers<void>()
  const reading: Reading = {
    reader: createFrameReader(() => bounds.maxFrameBytes),
    failure: undefined,
    isFinished: stream.status === 'open' && stream.remoteWriteStatus === 'closed',
    isResuming: false,
    waiting: new Set(),
  }
  const deadline = Number.isFinite(bounds.deadlineMs) ? timeoutSignal(clock, bounds.deadlineMs) : undefined
  const fail = (error: MeshError) => {
    reading.failure ??= error
    stream.abort(error)
    wake(reading)
  }
  deadline?.signal.addEventListener('abort', () => {
    fail(new MeshError('unreachable', `${bounds.name} took longer than ${bounds.deadlineMs} ms`))
  })
  const onClose = () => {
    deadline?.cancel()
    reading.failure ??= reading.isFinished
      ? undefined
      : new MeshError('unreachable', `${bounds.name} ended unexpectedly`)
    wake(reading)
    ended.resolve()
  }
  watch(stream, reading, onClose)
  return {
    peer,
    ended: ended.promise,
    send: (frame) => sendFrame(stream, frame, bounds),
    receive: () => receiveFrame(stream, reading, bounds, fail),
    async close() {
      await stream.close().catch((error: Error) => stream.abort(error))
    },
    reset: () => fail(new MeshError('unreachable', `${bounds.name} was reset by this side`)),
  }
}

function watch(stream: Stream, reading: Reading, onClose: () => void): void {
  stream.addEventListener('remoteCloseWrite', () => {
    reading.isFinished = true
    wake(reading)
  })
  stream.addEventListener('close', onClose, { once: true })
  if (stream.status !== 'open') onClose()
  stream.addEventListener('message', ({ data }) => {
    reading.reader.push(data.subarray())
    if (!reading.isResuming) applyBackpressure(stream, reading)
    wake(reading)
  })
}

/** Resolves when the connection has accepted the whole frame; one frame is sent at a time. */
async function sendFrame(stream: Stream, frame: Uint8Array, bounds: FrameBounds): Promise<void> {
  if (frame.length > bounds.maxFrameBytes) {
    throw new MeshError(
      'too-large',
      `A frame of ${frame.length} bytes exceeds the limit of ${bounds.name}: ${bounds.maxFrameBytes}`,
    )
  }
  try {
    stream.send(prefixed(frame))
  } catch (cause) {
    throw new MeshError('unreachable', `${bounds.name} has ended`, { cause })
  }
  // After a reset by the other side, unsent bytes remain in the buffer.
  while (stream.writeBufferLength > 0 && !isOver(stream)) await turn(stream)
  if (stream.status !== 'open') throw new MeshError('unreachable', `${bounds.name} ended unexpectedly`)
}

function isOver({ status }: Stream): boolean {
  return status === 'aborted' || status === 'reset' || status === 'closed'
}

/** Resolves when the write buffer is empty or the stream has ended. */
function turn(stream: Stream): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      stream.removeEventListener('idle', done)
      stream.removeEventListener('close', done)
      resolve()
    }
    stream.addEventListener('idle', done)
    stream.addEventListener('close', done)
  })
}

async function receiveFrame(
  stream: Stream,
  reading: Reading,
  bounds: FrameBounds,
  fail: (error: MeshError) => void,
): Promise<Uint8Array | undefined> {
  for (;;) {
    if (reading.failure !== undefined) throw reading.failure
    try {
      const frame = reading.reader.take()
      if (frame !== undefined) return frame
    } catch (error) {
      if (error instanceof MeshError) fail(error)
      throw error
    }
    if (stream.readStatus === 'paused') {
      resume(stream, reading, fail)
      continue
    }
    if (reading.isFinished && stream.readBufferLength === 0) {
      if (reading.reader.isEmpty()) return undefined
      fail(new MeshError('malformed', `${bounds.name} ended in the middle of a frame`))
      continue
    }
    await new Promise<void>((resolve) => reading.waiting.add(resolve))
  }
}

/** Pauses the stream while more than `READ_AHEAD_BYTES` are buffered, so that the sender gets no new window. */
function applyBackpressure(stream: Stream, reading: Reading): void {
  if (reading.reader.size > READ_AHEAD_BYTES && stream.readStatus === 'readable') stream.pause()
}

/**
 * Resumes a paused stream; libp2p delivers the buffered bytes within the call. A pause during that call would be undone
 * at its end, and libp2p would keep granting window to an unread stream until its buffer overflows. So only the next
 * message may pause it again.
 */
function resume(stream: Stream, reading: Reading, fail: (error: MeshError) => void): void {
  reading.isResuming = true
  try {
    stream.resume()
  } catch (cause) {
    fail(new MeshError('unreachable', 'The connection is closing', { cause }))
  } finally {
    reading.isResuming = false
  }
}

function wake(reading: Reading): void {
  const waiting = [...reading.waiting]
  reading.waiting.clear()
  for (const go of waiting) go()
}
