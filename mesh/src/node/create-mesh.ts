import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { MemberStatus } from '../membership/failure-detector/detector-state.ts'
import type { MemberView, Mesh, MeshCounts } from '../mesh-view.ts'
import type { PeerId } from '../trust/membership.ts'
import { type NodeState, presenceOf, timesOf } from './node-state.ts'
import { membershipOf, ownMembership, phaseOf } from './phase.ts'

/** The node as programs see it. */
export function createMesh(node: NodeState): Mesh {
  const { deps, monitor } = node
  return {
    cluster: deps.trust.cluster,
    self: deps.identity.peer,
    phase: () => phaseOf(node),
    membership: () => ownMembership(node),
    ownHealth: () => node.own.health,
    definition: () => node.roster?.definition(),
    resolve: (service) => node.member?.resolve(service, timesOf(node), node.roster?.definition().network) ?? [],
    services: () => node.member?.services() ?? [],
    members: () => viewMembers(node),
    trace: () => monitor.entries(),
    onTrace: monitor.onTrace,
    counts: () => countAll(node),
    onChange: monitor.onChange,
  }
}

/** All current members, this node first, then by cloud, service and slot. */
function viewMembers(node: NodeState): readonly MemberView[] {
  const { roster, deps } = node
  if (roster === undefined) return []
  const self = deps.identity.peer
  const definition = roster.definition()
  const named = [definition.coordinator, ...definition.clouds.flatMap(({ agents }) => agents.map(({ peer }) => peer))]
  const peers = new Set([self, ...named, ...roster.members(deps.clock.now()).map(({ peer }) => peer)])
  const connections = new Map(deps.host.connections().map((one) => [one.peer, one]))
  const views = [...peers].flatMap((peer) => viewMember(node, peer, connections) ?? [])
  return views
    .map((view) => ({ view, key: view.isSelf ? '' : sortKey(view) }))
    .sort((left, right) => compareStrings(left.key, right.key))
    .map(({ view }) => view)
}

type Connections = ReadonlyMap<PeerId, NonNullable<MemberView['connection']>>

function viewMember(node: NodeState, peer: PeerId, connections: Connections): MemberView | undefined {
  const membership = membershipOf(node, peer)
  if (membership === undefined) return undefined
  const isSelf = peer === node.deps.identity.peer
  const presence = presenceOf(node, peer)
  const { address, program } = presence ?? node.connections.get(peer)?.announced ?? {}
  const connection = node.connections.has(peer) ? connections.get(peer) : undefined
  const refusedSerial = node.connections.get(peer)?.refusedSerial
  const isNamed = membership.expiresAt === Number.MAX_SAFE_INTEGER
  return {
    peer,
    isSelf,
    role: membership.role,
    slot: membership.slot,
    status: statusOf(node, peer, isSelf),
    isDraining: presence?.state === 'draining',
    lastSeenAgoMs: isSelf ? 0 : lastSeenAgo(node, peer, connection),
    connection,
    address,
    program,
    certificateExpiresAt: isNamed ? undefined : membership.expiresAt,
    ...(refusedSerial !== undefined &&
      refusedSerial === node.roster?.definition().serial && { refusesDefinition: true }),
  }
}

/** Workers publish a record only every few minutes; until then an open connection shows that they are alive. */
function lastSeenAgo(
  { member, deps }: NodeState,
  peer: PeerId,
  connection: MemberView['connection'],
): number | undefined {
  const lastSeenAt = member?.lastSeenAt(peer)
  const ages = [lastSeenAt === undefined ? undefined : deps.clock.monotonic() - lastSeenAt, connection?.silentMs]
  const known = ages.filter((age) => age !== undefined)
  return known.length === 0 ? undefined : Math.max(0, Math.round(Math.min(...known)))
}

/** Before the first record, only a connection shows that a member is alive. */
function statusOf(node: NodeState, peer: PeerId, isSelf: boolean): MemberStatus {
  if (isSelf || node.connections.has(peer)) return node.member?.statusOf(peer) ?? 'alive'
  return node.member?.statusOf(peer) ?? 'gone'
}

function countAll(node: NodeState): MeshCounts {
  const members: Record<MemberStatus, number> = { alive: 0, suspect: 0, gone: 0, left: 0 }
  for (const { status } of viewMembers(node)) members[status] += 1
  return {
    ...node.monitor.counts,
    members,
    connectionsNow: node.connections.size,
    recordsNow: node.member?.store.size() ?? 0,
    recordsRefused: node.monitor.refusals.totals(),
    traffic: node.deps.host.traffic(),
  }
}

function sortKey({ slot }: MemberView): string {
  return `${slot.cloud}/${slot.service}/${String(slot.slot).padStart(10, '0')}`
}
