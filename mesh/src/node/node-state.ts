import type { Joining } from '../joining/joining.ts'
import type { Member } from '../membership/member.ts'
import type { Times } from '../membership/member-messages.ts'
import type { PresencePayload, ServicePayload } from '../records/payloads.ts'
import { isKind } from '../records/record-codec.ts'
import type { ClusterLink } from '../transport/network-host.ts'
import type { Membership, PeerId } from '../trust/membership.ts'
import type { MemberRoster } from '../trust/roster.ts'
import { type Alarm, createAlarm } from './alarm.ts'
import { createNodeMonitor, type NodeMonitor } from './monitor.ts'
import type { MeshNodeDeps } from './node-deps.ts'
import { createSyncQueue, type SyncQueue } from './sync-queue.ts'

/** A connection with a member of the cluster. */
export interface PeerConnection {
  /** The peer is reachable only through a relay. */
  isRelayed: boolean
  /** This node's certificate in the last `announcement` that the peer has received; undefined before the first. */
  received: { readonly certificate: string | undefined } | undefined
  /**
   * The peer's presence at its last announcement. A worker sends it only once per connection to a member that does not
   * follow its topic, so the record expires there while the worker is still connected.
   */
  announced?: Pick<PresencePayload, 'address' | 'program'> | undefined
  /** Serial of the last definition that the peer has received from this node. Only cloud agents track it. */
  deliveredSerial?: number
  /** Serial of the last definition that the peer has received and not accepted. */
  refusedSerial?: number | undefined
}

/** Everything that this node publishes about itself. */
export interface OwnStatus {
  state: PresencePayload['state']
  /** Result of the probes of this node's service. */
  health: ServicePayload['health']
  /** See `MeshTunnels.setPublicAddress`. */
  publicAddress?: string
  publicPort?: number | undefined
}

/** State that the parts of one node share; changed in this folder only. */
export interface NodeState {
  readonly deps: MeshNodeDeps
  readonly monitor: NodeMonitor
  readonly connections: Map<PeerId, PeerConnection>
  readonly own: OwnStatus
  /** The members whose machines this node has deleted last, oldest first. */
  readonly deleted: Set<PeerId>
  readonly alarm: Alarm
  readonly syncQueue: SyncQueue
  /** Set when the node is attached to the host. */
  link: ClusterLink | undefined
  /** Only for nodes that join with a token. */
  joining: Joining | undefined
  /** Set with the first verified definition. */
  roster: MemberRoster | undefined
  /** Set when this node is first admitted. */
  member: Member | undefined
  /** Role and slot with which `member` was started. */
  startedAs: Pick<Membership, 'role' | 'slot'> | undefined
  hasLeft: boolean
}

/** Both clocks now. */
export function timesOf({ deps: { clock } }: Pick<NodeState, 'deps'>): Times {
  return { wall: clock.now(), monotonic: clock.monotonic() }
}

/** A member's presence, unless its record has expired. */
export function presenceOf(node: NodeState, peer: PeerId): PresencePayload | undefined {
  const record = node.member?.store.get(peer, 'presence', '')?.record
  return record !== undefined && isKind(record, 'presence') ? record.payload : undefined
}

/** State of a node that has not started. */
export function createNodeState(deps: MeshNodeDeps): NodeState {
  const { clock, log } = deps
  return {
    deps,
    monitor: createNodeMonitor(clock, log),
    connections: new Map(),
    own: { state: 'ready', health: 'unknown' },
    deleted: new Set(),
    alarm: createAlarm(clock),
    syncQueue: createSyncQueue(),
    link: undefined,
    joining: undefined,
    roster: undefined,
    member: undefined,
    startedAs: undefined,
    hasLeft: false,
  }
}
