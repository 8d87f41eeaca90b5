import { networkInterfaces } from 'node:os'
import type { Connection, Libp2p, PeerInfo, Stream } from '@libp2p/interface'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { MeshError } from '../../mesh-error.ts'
import type { PeerId } from '../../trust/membership.ts'
import type { ConnectionView, NetworkHost, NetworkHostOptions } from '../network-host.ts'
import { createClusterLink, type HostLink } from './cluster-link.ts'
import { reachableAddresses, withoutOverlay } from './dialing/addresses.ts'
import { createDialLimiter, type DialLimiter } from './dialing/dial-limiter.ts'
import { createDialRule } from './dialing/dial-rule.ts'
import { createDialer, type Dialer } from './dialing/dialer.ts'
import { type CircuitComponents, createRelayClient, type RelayClient } from './dialing/relay.ts'
import type { GossipComponents } from './gossip/gossip-router.ts'
import type { HostGater } from './inbound/connection-gater.ts'
import { cutIfOverLimit, watchNonMember } from './inbound/non-member-limits.ts'
import { largestGroup, subnetOf } from './inbound/subnet.ts'
import {
  MAINTENANCE_INTERVAL_MS,
  MAX_CONNECTIONS_PER_PEER,
  MAX_DIALS_PER_TENANT,
  MAX_NON_MEMBERS,
  NON_MEMBER_MAX_TTL_MS,
  NON_MEMBER_TTL_MS,
  OPEN_TIMEOUT_MS,
} from './limits.ts'
import { CONTROL_BOUNDS, PROCESS_BYTES } from './sessions/control-messages.ts'
import { createSession, type Session, type SessionDeps } from './sessions/session.ts'
import type { Sessions } from './sessions/sessions.ts'
import type { Traffic } from './sessions/traffic.ts'
import { type ClusterStreams, createClusterStreams } from './streams/cluster-streams.ts'
import { createFrameStream } from './streams/frame-stream.ts'

/** Internal components of libp2p that the adapter uses. */
export type HostComponents = GossipComponents & Pick<CircuitComponents, 'transportManager'>

/** Dependencies of `startHost`. */
export interface HostDeps {
  readonly libp2p: Libp2p
  readonly components: HostComponents
  readonly options: NetworkHostOptions
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly sessions: Sessions
  readonly traffic: Traffic
  readonly gater: HostGater
  /** Registers the listener for peers found by mDNS. */
  readonly onFound: (listener: (peer: PeerInfo) => void) => void
}

interface HostState extends HostDeps {
  readonly self: PeerId
  readonly links: Map<string, HostLink>
  readonly served: ClusterStreams
  readonly dialer: Dialer
  /** Dials for tenants, whose addresses are never trusted. */
  readonly tenantDialer: Dialer
  readonly limitDials: DialLimiter
  readonly relays: RelayClient
  readonly session: SessionDeps
  /** Monotonic time since which a connection has belonged to a non-member. */
  readonly nonMemberSince: Map<Session, number>
  readonly ending: AbortController
  /** Clusters that are being left; joining one of them again waits for its end. */
  readonly leaving: Map<string, Promise<void>>
}

/** Starts listening. @throws {MeshError} unreachable - none of the addresses can be used */
export async function startHost(deps: HostDeps): Promise<NetworkHost> {
  const { libp2p, options, clock } = deps
  const state = createState(deps)
  await libp2p.handle(CONTROL_BOUNDS.name, (stream, connection) => takeControl(state, stream, connection), {
    runOnLimitedConnection: true,
    maxInboundStreams: 2,
  })
  libp2p.addEventListener('connection:open', ({ detail }) => opened(state, detail))
  libp2p.addEventListener('connection:close', ({ detail }) => void closed(state, detail))
  deps.onFound((peer) => discovered(state, peer))
  await libp2p.start()
  if (options.listen.length > 0 && libp2p.getMultiaddrs().length === 0) {
    await libp2p.stop()
    throw new MeshError('unreachable', `Cannot listen on any of ${options.listen.join(', ')}`, {
      hint: 'The port may be in use, or the address may not belong to this machine.',
    })
  }
  void maintain(state, clock)
  return hostOf(state)
}

function createState(deps: HostDeps): HostState {
  const { libp2p, clock, random, log, sessions } = deps
  const links = new Map<string, HostLink>()
  const { listen, isShared, trustedAddresses } = deps.options
  const tenantDialer = createDialer(libp2p, log, createDialRule(listen, networkInterfaces()), trustedAddresses)
  const dialer = isShared === true ? tenantDialer : createDialer(libp2p, log)
  const relays = createRelayClient({ ...deps, relays: deps.options.relays, dialer })
  return {
    ...deps,
    links,
    dialer,
    tenantDialer,
    relays,
    self: libp2p.peerId.toString(),
    served: createClusterStreams(libp2p, sessions, clock, log),
    limitDials: createDialLimiter(MAX_DIALS_PER_TENANT),
    nonMemberSince: new Map(),
    ending: new AbortController(),
    leaving: new Map(),
    session: {
      clock,
      random,
      log,
      process: random.bytes(PROCESS_BYTES),
      clusters: () => links.keys(),
      gateOf: (cluster) => links.get(cluster)?.gate,
      started(session) {
        // A new process id shows that the peer has restarted: its earlier connections are dead before their silence is
        // noticed.
        for (const other of sessions.of(session.peer)) {
          if (other.isOtherProcess(session)) other.cut('The peer has restarted')
        }
      },
      changed(session, cluster, isGraceful) {
        if (session.isMember() && !session.isRelayed) deps.gater.remember(session.connection.remoteAddr)
        links.get(cluster)?.changed(session, isGraceful)
        relays.maintain()
      },
    },
  }
}

function hostOf(state: HostState): NetworkHost {
  const { libp2p, self, links, sessions, traffic } = state
  return {
    self,
    addresses: () => reachableAddresses(libp2p.getMultiaddrs().map(String), networkInterfaces()),
    onAddresses(listener) {
      const notify = () => listener()
      libp2p.addEventListener('self:peer:update', notify)
      return () => libp2p.removeEventListener('self:peer:update', notify)
    },
    connections: () => sessions.all().map(viewOf),
    traffic: traffic.counts,
    attach(cluster, gate, handle, tenant) {
      if (links.has(cluster)) throw new TypeError(`The host is already attached to ${cluster}`)
      const link = createClusterLink({
        ...state,
        cluster,
        gate,
        handle,
        dialer: tenant === undefined ? state.dialer : limitedDialer(state, tenant),
        release: (session, isDenied) => release(state, session, isDenied),
        startAfter: state.leaving.get(cluster) ?? Promise.resolve(),
        detached(done) {
          links.delete(cluster)
          state.leaving.set(cluster, done)
          void done.finally(() => state.leaving.get(cluster) === done && state.leaving.delete(cluster))
        },
      })
      links.set(cluster, link)
      for (const session of sessions.all()) session.greet(cluster)
      state.relays.maintain()
      return link
    },
    async stop() {
      state.ending.abort()
      await Promise.all([...links.values()].map((link) => link.detach()))
      await Promise.all(sessions.all().map((session) => session.hangUp()))
      await libp2p.stop()
    },
  }
}

function limitedDialer({ tenantDialer: dialer, limitDials }: HostState, tenant: string): Dialer {
  return {
    connect: (peer, addresses, signal) => limitDials(tenant, signal, () => dialer.connect(peer, addresses, signal)),
    connectDirectly: (peer, addresses, signal) =>
      limitDials(tenant, signal, () => dialer.connectDirectly(peer, addresses, signal)),
  }
}

function viewOf(session: Session): ConnectionView {
  const { peer, connection, isRelayed, openedAt } = session
  const address = connection.remoteAddr.toString()
  const { direction } = connection
  const [rttMs, silentMs] = [session.rttMs(), session.silentMs()]
  return { peer, address, direction, isRelayed, openedAt, rttMs, silentMs }
}

function opened(state: HostState, connection: Connection): void {
  const { sessions, log } = state
  const others = sessions.of(connection.remotePeer.toString())
  if (state.ending.signal.aborted || others.length >= MAX_CONNECTIONS_PER_PEER) {
    connection.abort(new MeshError('refused', 'Too many connections from this peer'))
    return
  }
  const session = createSession(connection, state.session)
  sessions.add(session)
  if (connection.status !== 'open') {
    void closed(state, connection)
    return
  }
  log.debug({ peer: session.peer, address: connection.remoteAddr.toString() }, 'connection opened')
  evictNonMember(state)
  void watchNonMember(session, state.clock, state.ending.signal)
  if (connection.direction === 'outbound') void openControl(state, session)
}

/**
 * Closes a connection if there are too many of non-members: the oldest idle one of the network with the most
 * connections.
 */
function evictNonMember({ sessions, served }: HostState): void {
  const nonMembers = sessions.nonMembers()
  if (nonMembers.length <= MAX_NON_MEMBERS) return
  const largest = largestGroup(nonMembers, ({ connection }) => subnetOf(connection.remoteAddr))
  const idle = largest.find((one) => one.connection.direction === 'inbound' && served.countOf(one) === 0)
  const last = idle ?? largest.at(-1)
  last?.cut('Too many connections from non-members')
}

/** The dialing side opens the control stream. A peer that does not support it remains a non-member. */
async function openControl(state: HostState, session: Session): Promise<void> {
  const { clock, log } = state
  const deadline = timeoutSignal(clock, OPEN_TIMEOUT_MS)
  try {
    const options = { signal: deadline.signal, runOnLimitedConnection: true }
    const stream = await session.connection.newStream(CONTROL_BOUNDS.name, options)
    session.begin(createFrameStream(stream, session.peer, CONTROL_BOUNDS, clock))
  } catch (error) {
    log.debug({ peer: session.peer, error }, 'cannot open control stream')
    session.cut('The peer does not support the control protocol')
  } finally {
    deadline.cancel()
  }
}

function takeControl({ sessions, clock }: HostState, stream: Stream, connection: Connection): void {
  const session = sessions.find(connection)
  const isInbound = connection.direction === 'inbound'
  const frames = createFrameStream(stream, connection.remotePeer.toString(), CONTROL_BOUNDS, clock)
  if (session === undefined || !isInbound || !session.begin(frames)) frames.reset()
}

async function closed(state: HostState, connection: Connection): Promise<void> {
  const session = state.sessions.find(connection)
  if (session === undefined) return
  await session.ended()
  state.sessions.remove(session)
  state.nonMemberSince.delete(session)
  // libp2p would keep the addresses of each peer that ever connected; the dialer remembers those that matter.
  if (state.sessions.of(session.peer).length === 0) {
    state.libp2p.peerStore.delete(connection.remotePeer).catch(() => undefined)
  }
  state.log.debug({ peer: session.peer, isGraceful: session.isGraceful() }, 'connection closed')
  for (const link of state.links.values()) link.closed(session)
}

function discovered(state: HostState, { id, multiaddrs }: PeerInfo): void {
  const peer = id.toString()
  if (peer === state.self) return
  const addresses = withoutOverlay(multiaddrs.map(String), networkInterfaces())
  for (const link of state.links.values()) link.discovered(peer, addresses)
}

function release(state: HostState, session: Session, isDenied: boolean): void {
  if (isDenied) state.gater.deny(session.peer)
  void session.hangUp()
}

/** Closes idle connections of non-members and duplicate connections of members, at regular intervals. */
async function maintain(state: HostState, clock: Clock): Promise<void> {
  const { signal } = state.ending
  while (!signal.aborted) {
    await clock.sleep(MAINTENANCE_INTERVAL_MS, signal).catch(() => undefined)
    for (const session of state.sessions.all()) maintainSession(state, session)
    for (const link of state.links.values()) link.maintain()
    if (state.links.size > 0) state.relays.maintain()
  }
}

function maintainSession(state: HostState, session: Session): void {
  const { nonMemberSince, sessions, served, clock, self } = state
  if (!session.isTrusted()) {
    const since = nonMemberSince.get(session) ?? clock.monotonic()
    nonMemberSince.set(session, since)
    const ageMs = clock.monotonic() - since
    if (cutIfOverLimit(session)) return
    const isBusy = served.countOf(session) > 0
    if (ageMs > stretched(clock, isBusy ? NON_MEMBER_MAX_TTL_MS : NON_MEMBER_TTL_MS)) void session.hangUp()
    return
  }
  nonMemberSince.delete(session)
  // After both have dialed, the peer with the smaller PeerId closes the unused connection.
  if (self > session.peer || !session.isMember()) return
  const isUnused = [...state.links.keys()].every((cluster) => sessions.admitted(session.peer, cluster) !== session)
  if (isUnused && served.countOf(session) === 0) void session.hangUp()
}
