import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { MeshError } from '../../../mesh-error.ts'
import type { PeerId } from '../../../trust/membership.ts'
import type { FrameProtocol, FrameStream } from '../../streams.ts'
import { cutIfOverLimit } from '../inbound/non-member-limits.ts'
import { MAX_STREAMS_PER_CONNECTION, OPEN_TIMEOUT_MS } from '../limits.ts'
import type { Session } from '../sessions/session.ts'
import type { Sessions } from '../sessions/sessions.ts'
import { createFrameStream, type OpenFrameStream } from './frame-stream.ts'

const MAX_CLUSTER_BYTES = 64

/** Handler of one protocol in one cluster. */
export interface Served {
  readonly cluster: string
  readonly protocol: FrameProtocol
  readonly isAllowed: (session: Session) => boolean
  readonly respond: (stream: FrameStream) => Promise<void>
}

/** Frame streams of all clusters on the host's connections. The first frame of a stream names its cluster. */
export interface ClusterStreams {
  serve(served: Served): void
  /** @throws {MeshError} unreachable */
  open(session: Session, cluster: string, protocol: FrameProtocol, signal: AbortSignal): Promise<FrameStream>
  /** Number of open streams on a connection. */
  countOf(session: Session): number
  /** Resets the streams of a cluster. @param peer - resets only those of this peer that require membership */
  reset(cluster: string, peer?: PeerId): void
  /** Stops serving all protocols of a cluster. */
  withdraw(cluster: string): void
}

interface OpenStream {
  readonly cluster: string
  readonly protocol: FrameProtocol
  readonly session: Session
  readonly frames: OpenFrameStream
  readonly isInbound: boolean
}

interface StreamsState {
  readonly sessions: Sessions
  readonly clock: Clock
  readonly log: Log
  /** Handlers by protocol, then by cluster. */
  readonly handlers: Map<string, Map<string, Served>>
  readonly streams: Set<OpenStream>
}

/** Creates an empty set of streams. */
export function createClusterStreams(libp2p: Libp2p, sessions: Sessions, clock: Clock, log: Log): ClusterStreams {
  const state: StreamsState = { sessions, clock, log, handlers: new Map(), streams: new Set() }
  const { handlers, streams } = state
  return {
    serve(served) {
      const { name } = served.protocol
      const others = handlers.get(name)
      if (others !== undefined) {
        others.set(served.cluster, served)
        return
      }
      handlers.set(name, new Map([[served.cluster, served]]))
      const options = { runOnLimitedConnection: true, maxInboundStreams: MAX_STREAMS_PER_CONNECTION }
      libp2p
        .handle(name, (stream, connection) => serveStream(state, served.protocol, stream, connection), options)
        .catch((error: unknown) => log.error({ protocol: name, error }, 'cannot serve protocol'))
    },
    async open(session, cluster, protocol, signal) {
      const frames = await openStream(session, protocol, signal, clock)
      track(state, { cluster, protocol, session, frames, isInbound: false })
      await frames.send(new TextEncoder().encode(cluster))
      return frames
    },
    countOf: (session) => [...streams].filter((one) => one.session === session).length,
    reset(cluster, peer) {
      for (const one of streams) {
        if (one.cluster !== cluster) continue
        if (peer === undefined) one.frames.reset()
        else if (one.session.peer === peer && one.protocol.isOpenToNonMembers !== true) one.frames.reset()
      }
    },
    withdraw(cluster) {
      for (const served of handlers.values()) served.delete(cluster)
    },
  }
}

async function openStream(session: Session, protocol: FrameProtocol, signal: AbortSignal, clock: Clock) {
  try {
    const stream = await session.connection.newStream(protocol.name, {
      signal,
      runOnLimitedConnection: true,
      maxOutboundStreams: MAX_STREAMS_PER_CONNECTION,
    })
    return createFrameStream(stream, session.peer, protocol, clock)
  } catch (cause) {
    throw new MeshError('unreachable', `${session.peer} did not accept a stream of ${protocol.name}`, { cause })
  }
}

function track({ streams }: StreamsState, stream: OpenStream): void {
  streams.add(stream)
  void stream.frames.ended.then(() => streams.delete(stream))
}

/** Serves a stream that a peer has opened. */
async function serveStream(
  state: StreamsState,
  protocol: FrameProtocol,
  stream: Stream,
  connection: Connection,
): Promise<void> {
  const session = state.sessions.find(connection)
  if (session === undefined) return stream.abort(new MeshError('refused', 'The connection is closing'))
  if (cutIfOverLimit(session)) return
  const frames = createFrameStream(stream, session.peer, protocol, state.clock)
  try {
    const served = state.handlers.get(protocol.name)?.get(await clusterOf(frames, state.clock))
    if (served === undefined || !mayOpen(state, session, served)) return frames.reset()
    track(state, { cluster: served.cluster, protocol, session, frames, isInbound: true })
    await served.respond(frames)
    await frames.close()
  } catch (error) {
    state.log.debug({ peer: session.peer, protocol: protocol.name, error }, 'stream ended with an error')
    frames.reset()
  }
}

/** Reads the first frame; the stream is reset if it does not arrive in time. */
async function clusterOf(frames: FrameStream, clock: Clock): Promise<string> {
  const deadline = timeoutSignal(clock, OPEN_TIMEOUT_MS)
  deadline.signal.addEventListener('abort', () => frames.reset())
  try {
    const frame = await frames.receive()
    if (frame === undefined || frame.length > MAX_CLUSTER_BYTES)
      throw new MeshError('malformed', 'The first frame of a stream must name its cluster')
    return new TextDecoder().decode(frame)
  } finally {
    deadline.cancel()
  }
}

function mayOpen({ streams }: StreamsState, session: Session, served: Served): boolean {
  if (!served.isAllowed(session)) return false
  const { cluster, protocol } = served
  let count = 0
  for (const one of streams) {
    const isLike = one.isInbound && one.cluster === cluster && one.protocol.name === protocol.name
    if (isLike && one.session.peer === session.peer) count += 1
  }
  return count < protocol.maxPerPeer
}
