import type { Clock } from '@muster/runtime/time/clock.ts'
import { createSeededRandom, type Random } from '@muster/runtime/time/random.ts'
import { MeshError } from '../src/mesh-error.ts'
import type { ConnectionView, NetworkHost } from '../src/transport/network-host.ts'
import type { PeerId } from '../src/trust/membership.ts'
import { type Attachment, type ClusterTraffic, createClusterTraffic } from './cluster-traffic.ts'
import type { Links } from './links.ts'
import { createNetwork, type SimulatedNetwork } from './network.ts'
import { timerOf } from './scheduler.ts'
import { createSimulatedStreams, type SimulatedStreams } from './streams.ts'

/** Hosts for whole nodes on a simulated network: with admission, addresses and streams. */
export interface SimulatedHosts {
  readonly links: Links
  /**
   * Starts a host. A running one of the same name is killed first.
   *
   * @param addresses - at which others reach it. @default one that no other host has
   */
  start(peer: PeerId, addresses?: readonly string[]): SimulatedHost
  /** Ends the process of a host; its peers see their connections reset. */
  kill(peer: PeerId): void
}

/** A host whose addresses tests change. */
export interface SimulatedHost extends NetworkHost {
  move(addresses: readonly string[]): void
}

/** A running host. */
interface Station {
  readonly peer: PeerId
  addresses: readonly string[]
  readonly listeners: Set<() => void>
  readonly clusters: Map<string, Attachment>
  /** Open connections, by the peer at the other end. */
  readonly opened: Map<PeerId, Pick<ConnectionView, 'direction' | 'openedAt'>>
  /** Last known addresses of peers. */
  readonly known: Map<PeerId, readonly string[]>
}

interface HostsState {
  readonly clock: Clock
  readonly network: SimulatedNetwork
  readonly stations: Map<PeerId, Station>
  readonly streamsOf: (cluster: string) => SimulatedStreams
}

/** Creates a network without hosts. */
export function createSimulatedHosts(clock: Clock, random: Random = createSeededRandom(1)): SimulatedHosts {
  const stations = new Map<PeerId, Station>()
  const streams = new Map<string, SimulatedStreams>()
  const streamsOf = (cluster: string) => {
    const known = streams.get(cluster) ?? createSimulatedStreams(clock, network.links)
    streams.set(cluster, known)
    return known
  }
  const disconnected = (self: PeerId, peer: PeerId, isGraceful: boolean) => {
    const station = stations.get(self)
    station?.opened.delete(peer)
    for (const [cluster, attachment] of station?.clusters ?? []) {
      traffic.disconnected(attachment, peer, isGraceful)
      streamsOf(cluster).sever(self, peer)
    }
  }
  const network = createNetwork({
    random,
    timer: timerOf(clock),
    cloudOf: () => '',
    listener: { connected: () => undefined, disconnected },
  })
  const state: HostsState = { clock, network, stations, streamsOf }
  const traffic = createClusterTraffic({
    clock,
    network,
    connect: (self, peer, addresses) => connect(state, self, peer, addresses),
    attachmentOf: (cluster, peer) => stations.get(peer)?.clusters.get(cluster),
    release(self, peer) {
      const isUsed = [...(stations.get(self)?.clusters.values() ?? [])].some(({ connected }) => connected.has(peer))
      if (!isUsed) network.connections.hangUp(self, peer)
    },
  })
  const kill = (peer: PeerId) => {
    const station = stations.get(peer)
    if (station === undefined) return
    // The dead process receives no more events.
    for (const attachment of station.clusters.values()) attachment.isOver = true
    for (const cluster of station.clusters.keys()) streamsOf(cluster).stop(peer)
    stations.delete(peer)
    network.setHealth(peer, 'crashed')
  }
  return {
    links: network.links,
    start(peer, addresses = [`/memory/${peer}`]) {
      kill(peer)
      network.setHealth(peer, 'running')
      const station: Station = {
        peer,
        addresses,
        listeners: new Set(),
        clusters: new Map(),
        opened: new Map(),
        known: new Map(),
      }
      stations.set(peer, station)
      return hostOf(station, state, traffic, () => kill(peer))
    },
    kill,
  }
}

function hostOf(station: Station, state: HostsState, traffic: ClusterTraffic, stop: () => void): SimulatedHost {
  const { peer: self, clusters } = station
  return {
    self,
    addresses: () => station.addresses,
    onAddresses(listener) {
      station.listeners.add(listener)
      return () => void station.listeners.delete(listener)
    },
    connections: () =>
      [...station.opened].map(([peer, opened]) => ({
        ...opened,
        peer,
        address: state.stations.get(peer)?.addresses[0] ?? '',
        isRelayed: false,
        rttMs: 2,
        silentMs: 0,
      })),
    traffic: () => ({ receivedBytes: 0, sentBytes: 0 }),
    attach(cluster, gate, handle) {
      if (clusters.has(cluster)) throw new MeshError('refused', `${self} takes part in ${cluster} already`)
      const raw = state.streamsOf(cluster).start(self, gate)
      const lists = { topics: new Set<string>(), connected: new Set<PeerId>(), pending: new Map<number, PeerId>() }
      const attachment: Attachment = { self, cluster, gate, handle, raw, ...lists, isOver: false }
      clusters.set(cluster, attachment)
      return {
        transport: traffic.transportOf(attachment),
        streams: traffic.streamsOf(attachment),
        recheck: () => traffic.recheck(attachment),
        async detach() {
          traffic.partAll(attachment)
          attachment.isOver = true
          clusters.delete(cluster)
          state.streamsOf(cluster).stop(self)
        },
      }
    },
    async stop() {
      for (const attachment of clusters.values()) traffic.partAll(attachment)
      stop()
    },
    move(addresses) {
      station.addresses = addresses
      for (const listener of station.listeners) listener()
    },
  }
}

/** Resolves with whether the two are connected then: since earlier, or by a dial to an address that the peer has. */
async function connect(
  { clock, network, stations }: HostsState,
  self: PeerId,
  peer: PeerId,
  addresses: readonly string[] = [],
): Promise<boolean> {
  const { connections } = network
  const [here, there] = [stations.get(self), stations.get(peer)]
  if (here === undefined || self === peer) return false
  if (connections.has(self, peer)) return true
  const tried = addresses.length === 0 ? (here.known.get(peer) ?? []) : addresses
  const isThere = there?.addresses.some((own) => tried.some((address) => address.startsWith(own)))
  if (there === undefined || isThere !== true) return false
  const { afterMs, isOpen } = connections.tryHandshake(self, peer)
  await clock.sleep(Math.ceil(afterMs))
  if (connections.has(self, peer)) return true
  if (!isOpen || stations.get(self) !== here || stations.get(peer) !== there) return false
  connections.open(self, peer)
  here.known.set(peer, there.addresses)
  there.known.set(self, here.addresses)
  const openedAt = clock.now()
  here.opened.set(peer, { direction: 'outbound', openedAt })
  there.opened.set(self, { direction: 'inbound', openedAt })
  return connections.has(self, peer)
}
