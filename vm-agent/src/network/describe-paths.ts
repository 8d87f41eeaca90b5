import type { PeerId } from '@muster/mesh/trust/membership.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { hostPort } from '@muster/protocol/network/addresses.ts'
import { MAX_REPORTED_PEERS, type NetworkPath, type PeerPath } from '@muster/protocol/wire/clusters/network-report.ts'
import type { Condition } from '@muster/protocol/wire/clusters/status.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { LinkedPeer } from './device-config.ts'
import { isCarried } from './mesh-carrier.ts'
import { isWorker, type Peer } from './peers.ts'

/** How long a link may be down before that is reported. A restart of the hub takes less. */
const DOWN_GRACE_MS = 20_000
/** The same for the machine's condition. */
const OFFLINE_GRACE_MS = 60_000
/** Maximum age of a response that came through the hub. */
const DETOUR_TTL_MS = 45_000
const WORST_FIRST: readonly NetworkPath[] = ['none', 'mesh', 'hub', 'public', 'private']

/** A peer with everything that was measured. Times are monotonic milliseconds. */
export interface MeasuredPeer extends LinkedPeer {
  /** The endpoint that WireGuard uses; undefined until it has been read. */
  readonly endpoint: string | undefined
  /** The last response that came through the hub. */
  readonly detour: { readonly at: number; readonly rttMs: number } | undefined
}

/** The state of the overlay on this machine. */
export interface Measurements {
  readonly self: Peer
  readonly port: number
  readonly peers: ReadonlyMap<PeerId, MeasuredPeer>
  /** From `upstreamHubs`; empty if this machine is a hub itself. */
  readonly requiredHubs: readonly PeerId[]
  readonly hub: MeasuredPeer | undefined
  readonly now: number
  nameOf(peer: Peer): string
}

/** The path to a peer, for the agent's own commands. */
export interface NamedPath extends PeerPath {
  readonly name: string
  readonly address: string
  readonly isWorker: boolean
}

/** A problem of the overlay on this machine. */
export type NetworkProblem = Omit<Condition, 'since'>

/** The paths to all peers that have one or should have one: the hub, then fixed machines, then workers. */
export function describePaths(state: Measurements): readonly NamedPath[] {
  const paths = [...state.peers.values()].flatMap((measured): readonly NamedPath[] => {
    const found = pathTo(measured, state)
    if (found === undefined) return []
    const { peer } = measured
    const { service, cloud, slot } = peer.member.slot
    const { path, rttMs, mtu } = found
    const latencyMs = rttMs === undefined ? undefined : Math.min(60_000, Math.round(10 * rttMs) / 10)
    const isHub = measured === state.hub ? (true as const) : undefined
    return [
      {
        ...{ name: state.nameOf(peer), address: peer.address, isWorker: isWorker(peer), service, cloud, slot, path },
        ...withoutUndefined({ isHub, latencyMs, mtu, blocked: whyBlocked(measured, path, state.port) }),
      },
    ]
  })
  const rank = ({ isHub, isWorker }: NamedPath) => (isHub === true ? 0 : 1 + Number(isWorker))
  return paths.toSorted((left, right) => rank(left) - rank(right) || compareStrings(left.name, right.name))
}

function pathTo(
  { peer, link, endpoint, detour }: MeasuredPeer,
  { self, hub, port, now, requiredHubs }: Measurements,
): { readonly path: NetworkPath; readonly rttMs?: number | undefined; readonly mtu?: number | undefined } | undefined {
  if (link.isUp) {
    const { rttMs, mtu } = link
    if (endpoint === undefined) return undefined
    if (isCarried(endpoint)) return { path: 'mesh', rttMs, mtu }
    const isPrivate =
      peer.member.slot.cloud === self.member.slot.cloud &&
      peer.privateAddress !== peer.publicAddress &&
      endpoint === hostPort(peer.privateAddress ?? '', port)
    return { path: isPrivate ? 'private' : 'public', rttMs, mtu }
  }
  if (now - link.since < DOWN_GRACE_MS && link.candidates.length > 0) return undefined
  if (hub !== undefined && detour !== undefined && now - detour.at < DETOUR_TTL_MS)
    return { path: 'hub', rttMs: detour.rttMs, mtu: hub.link.mtu }
  // Workers come and go, and each reports its own problems.
  const isExpected = link.candidates.length > 0 || requiredHubs.includes(peer.member.peer)
  return !isWorker(peer) && isExpected && now - link.since >= DOWN_GRACE_MS ? { path: 'none' } : undefined
}

function whyBlocked({ link }: LinkedPeer, path: NetworkPath, port: number): string | undefined {
  const failed = link.isUp ? link.candidates.slice(0, link.fallback ?? link.index) : link.candidates
  const endpoints = failed.flatMap((one) => (one.path === 'mesh' ? [] : [hostPort(one.address, one.port ?? port)]))
  if (endpoints.length > 0) return `UDP to ${endpoints.join(' and ')} gets no response`
  const isMeshOnly = link.candidates[0]?.path === 'mesh'
  return isMeshOnly && (path === 'mesh' || path === 'none') ? 'it has no public address' : undefined
}

/** What is wrong with this machine's way to the rest of the cluster. */
export function findProblems(state: Measurements): readonly NetworkProblem[] {
  const { hub, now, port } = state
  const because = (peer: MeasuredPeer, path: NetworkPath) => {
    const reason = whyBlocked(peer, path, port)
    return reason === undefined ? '' : `: ${reason}`
  }
  if (hub !== undefined) {
    // After an outage, the mesh may just have come back first.
    const isSettled = hub.link.trials > 0 || hub.link.candidates.length === 1
    if (!isCarried(hub.endpoint) || !isSettled) return []
    const message = `its network is slow, because it reaches ${state.nameOf(hub.peer)} only through the mesh`
    return [{ type: 'network-slow', message: message + because(hub, 'mesh') }]
  }
  const hubs = state.requiredHubs.flatMap((peer) => state.peers.get(peer) ?? [])
  const [first] = hubs
  if (first === undefined || hubs.some(({ link }) => now - link.since < OFFLINE_GRACE_MS)) return []
  const message = `cannot reach ${state.nameOf(first.peer)} in the overlay network, not even through the mesh`
  return [{ type: 'network-unavailable', message: message + because(first, 'none') }]
}

/** Selects the paths for the cloud agent: those to fixed machines, and the worst to a worker in each cloud. */
export function summarizePaths(paths: readonly NamedPath[]): readonly PeerPath[] {
  const worst = new Map<string, NamedPath>()
  for (const path of paths.filter((one) => one.isWorker)) {
    const other = worst.get(path.cloud)
    const order = other && WORST_FIRST.indexOf(path.path) - WORST_FIRST.indexOf(other.path)
    if (order === undefined || (order || (path.mtu ?? Infinity) - (other?.mtu ?? Infinity)) < 0)
      worst.set(path.cloud, path)
  }
  const workers = [...worst.values()].slice(0, MAX_REPORTED_PEERS / 2)
  const fixed = paths.filter((one) => !one.isWorker).slice(0, MAX_REPORTED_PEERS - workers.length)
  return [...fixed, ...workers].map(({ name: _name, address: _address, isWorker: _isWorker, ...path }) => path)
}

/**
 * Whether new paths are worth a report. Latencies always vary a little, and each report ends a long poll.
 * @param isLatencyDue - whether a clear change of latency counts
 */
export function isWorthReporting(before: readonly PeerPath[], after: readonly PeerPath[], isLatencyDue: boolean) {
  const withoutLatency = (paths: readonly PeerPath[]) =>
    paths.map((path) => ({ ...path, latencyMs: path.latencyMs === undefined }))
  if (!isSameJson(withoutLatency(before), withoutLatency(after))) return true
  return (
    isLatencyDue &&
    after.some(({ latencyMs = 0 }, index) => {
      const old = before[index]?.latencyMs ?? 0
      return Math.abs(latencyMs - old) > Math.max(2, Math.min(latencyMs, old) / 2)
    })
  )
}
