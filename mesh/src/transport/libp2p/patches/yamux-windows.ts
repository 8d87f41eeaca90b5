import type { Stream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { type YamuxMuxerInit, yamux } from '@libp2p/yamux'

/** Private members of a yamux stream. */
interface StreamInternals {
  sendWindowUpdate(): void
  /** One of `STATES_WITH_PENDING_FLAG`, or any other. */
  readonly state: number
  /** Bytes that the other end may still send. */
  readonly recvWindowCapacity: number
  /** Size of the whole window in bytes. */
  readonly recvWindow: number
}

/** Private member of a yamux muxer that creates its streams. */
interface MuxerInternals {
  _newStream(...args: readonly unknown[]): Stream
}

/**
 * `Init` and `SYNReceived` of `@libp2p/yamux`, which does not export them. In these states the next window update also
 * carries a flag that opens the stream, so it must not be left out.
 */
const STATES_WITH_PENDING_FLAG: readonly number[] = [0, 2]

/**
 * Patches yamux to send a window update when half of the window is used, as the protocol recommends. js-libp2p sends
 * one for each frame.
 *
 * Gain: window updates were a third of the 927 B/s that an idle member received.
 */
export function yamuxWithFewWindowUpdates(init: YamuxMuxerInit): () => StreamMuxerFactory {
  const make = yamux(init)
  return () => {
    const factory = make()
    const createMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection) => patchMuxer(createMuxer(connection))
    return factory
  }
}

function patchMuxer<M extends StreamMuxer>(muxer: M): M {
  if (!hasMuxerInternals(muxer)) throw unsupported()
  const newStream = muxer._newStream.bind(muxer)
  muxer._newStream = (...args) => {
    const stream = newStream(...args)
    if (!hasStreamInternals(stream)) throw unsupported()
    const update = stream.sendWindowUpdate.bind(stream)
    stream.sendWindowUpdate = () => {
      const isHalfUsed = stream.recvWindowCapacity <= stream.recvWindow / 2
      if (isHalfUsed || STATES_WITH_PENDING_FLAG.includes(stream.state)) update()
    }
    return stream
  }
  return muxer
}

function unsupported(): TypeError {
  return new TypeError('Unsupported version of @libp2p/yamux')
}

function hasMuxerInternals(muxer: StreamMuxer): muxer is StreamMuxer & MuxerInternals {
  return '_newStream' in muxer && typeof muxer._newStream === 'function'
}

function hasStreamInternals(stream: Stream): stream is Stream & StreamInternals {
  return (
    'sendWindowUpdate' in stream &&
    typeof stream.sendWindowUpdate === 'function' &&
    'state' in stream &&
    typeof stream.state === 'number' &&
    'recvWindowCapacity' in stream &&
    'recvWindow' in stream
  )
}
