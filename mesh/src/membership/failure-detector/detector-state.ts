import { DEFAULT_TTL_MS } from '../../records/record.ts'
import type { Version } from '../../records/version.ts'
import type { PeerId } from '../../trust/membership.ts'
import type { Suspicion, SuspicionTimes } from './suspicion.ts'

/**
 * A member's status as this node sees it. All four are hints: cloud agents wait long before they act on them.
 *
 * `alive` no evidence against it · `suspect` a member cannot reach it; it may still refute · `gone` two members
 * suspected it and it did not refute, or its record expired · `left` it announced so itself
 */
export type MemberStatus = 'alive' | 'suspect' | 'gone' | 'left'

/** An attempt to reach a member, directly and through other members (proxies). */
export interface Probe {
  /** Responses to older probes are ignored. */
  readonly id: number
  /** Incremented when no proxy responded and others are tried. */
  readonly attempt: number
  /** Begun while the member was suspected: a failure confirms the suspicion. */
  readonly isVerification: boolean
  readonly deadline: number
  readonly isDirectOpen: boolean
  readonly openProxies: number
  /** Number of proxies that responded but could not reach the member either. */
  readonly confirmations: number
  /** Members that wait for the result of this probe. */
  readonly requesters: readonly ProbeRequester[]
}

/** A member that requested an indirect probe from this one. */
export interface ProbeRequester {
  readonly peer: PeerId
  /** The requester's number of its request. */
  readonly requestId: number
}

/** State of one member. */
export interface PeerState {
  readonly cloud: string
  /** The newest version that was seen. */
  readonly version: Version
  readonly lastSeenAt: number
  readonly expiresAt: number
  /** Its records arrive by a topic; otherwise only a connection shows that it is alive. */
  readonly isFollowed: boolean
  readonly hasLeft: boolean
  readonly probe: Probe | undefined
  /** Suspicions by the suspecting member, which may be this node. */
  readonly suspicions: ReadonlyMap<PeerId, Suspicion>
  /** This node probed it after the first suspicion, without success. */
  readonly hasFailedVerification: boolean
  /** Time of the next probe after one without a clear result; undefined when none is due. */
  readonly reprobeAt: number | undefined
  /** Whether it was unreachable and then responded. Its next record shows whether it stayed alive or restarted. */
  readonly hasReturned: boolean
  readonly status: MemberStatus
  readonly statusSince: number
}

/** Settings of the failure detector; `DEFAULT_DETECTOR_OPTIONS` gives the reasons. */
export interface DetectorOptions {
  readonly suspicion: SuspicionTimes
  readonly probeTimeoutMs: number
  readonly indirectProbeTimeoutMs: number
  readonly verificationTimeoutMs: number
  readonly loneSuspicionMs: number
  readonly proxies: number
  readonly maxAttempts: number
  readonly reprobeMs: number
  readonly trustedSuspicions: number
  readonly suspicionTtlMs: number
  readonly maxHealthScore: number
  readonly degradedHealthScore: number
  readonly healthRecoveryMs: number
  readonly pauseMs: number
  readonly isolationShare: number
  readonly isolationCount: number
  readonly isolationWindowMs: number
  readonly keepMs: number
  readonly maxPeers: number
}

/** State of the failure detector. Times are monotonic milliseconds. */
export interface DetectorState {
  readonly self: PeerId
  /** The cloud of this node. While most of it appears lost, no member is declared gone. */
  readonly cloud: string
  readonly options: DetectorOptions
  readonly peers: ReadonlyMap<PeerId, PeerState>
  readonly connected: ReadonlySet<PeerId>
  /** Probes of members unknown here, on behalf of others, by number. */
  readonly forwardedProbes: ReadonlyMap<number, ProbeRequester>
  /** Number of the last probe. */
  readonly probeCount: number
  /**
   * Lifeguard's local health score, 0 to `maxHealthScore`. It rises when an unreachable member turns out to be alive,
   * which suggests that this node or its network is slow. All timeouts grow with it.
   */
  readonly healthScore: number
  /** Time at which `healthScore` falls by one. */
  readonly healthRecoversAt: number
  /** Time of the last event. */
  readonly lastEventAt: number
  /** Clouds of which so many members appear lost that this node is probably isolated from them. */
  readonly isolatedFrom: ReadonlySet<string>
  /**
   * Lets ticks skip the check of all members while all are healthy. Valid for exactly these members and connections.
   */
  readonly idle: Idle | undefined
}

/** No member is in doubt, and ticks change nothing before `until`. */
export interface Idle {
  readonly peers: ReadonlyMap<PeerId, PeerState>
  readonly connected: ReadonlySet<PeerId>
  readonly until: number
}

/** Maximum number of suspicions stored per member. More would have no effect. */
export const MAX_SUSPICIONS = 8
/** Maximum number of forwarded probes in flight. Further requests get no response. */
export const MAX_FORWARDED_PROBES = 64
/** Maximum number of members that one member can suspect at a time, so that a hostile one cannot suspect them all. */
export const MAX_SUSPECTS_PER_MEMBER = 32

/** Default settings. They detect a dead process in 2 s and a silent host in 10 s, without false positives. */
export const DEFAULT_DETECTOR_OPTIONS: DetectorOptions = {
  // Two suspicions leave 3 s to refute, three 1.8 s, four 1 s; in less than 1 s a refutation cannot cross the mesh.
  suspicion: { minMs: 1_000, maxMs: 5_000, expectedConfirmations: 3 },
  // Allows three retransmissions. A longer timeout delays detecting a silent host; a shorter one suspects busy hosts.
  probeTimeoutMs: 1_500,
  // Covers the proxy's own probe plus the round trip to the proxy.
  indirectProbeTimeoutMs: 3_000,
  // Equals the time to refute two suspicions, so it adds no delay. At 25% packet loss, 1 in 25 handshakes takes longer.
  verificationTimeoutMs: 3_000,
  // Each node verifies a lone suspicion after this time to twice this time. By then a refutation has crossed the mesh,
  // and the first node that fails to reach the member confirms the suspicion for all others.
  loneSuspicionMs: 5_000,
  proxies: 2,
  maxAttempts: 3,
  // After a network split, members on the other side appear connected until the next ping fails.
  reprobeMs: 10_000,
  // With fewer suspicions this node probes for itself: the members that suspect may be the isolated ones.
  trustedSuspicions: 4,
  // Suspicions of one death come within a ping of each other. Without this limit, a node that misses refutations would
  // add up unrelated suspicions over hours.
  suspicionTtlMs: 15_000,
  // Timeouts are multiplied by the health score plus one, as in Lifeguard. With more, deaths would be noticed too late.
  maxHealthScore: 4,
  // From here on, a probe takes 9 s, which is no faster than waiting for a connection's next ping to fail.
  degradedHealthScore: 2,
  healthRecoveryMs: 600_000,
  // Ticks come every second; five missing ones mean that this process was paused.
  pauseMs: 5_000,
  // The rule of Kubernetes' Cluster Autoscaler for unready nodes.
  isolationShare: 0.45,
  isolationCount: 3,
  // The records of members lost in one split expire within a refresh interval and a lifetime.
  isolationWindowMs: DEFAULT_TTL_MS + 30_000,
  keepMs: 24 * 60 * 60_000,
  maxPeers: 4_096,
}

/** A failure detector that knows no member. */
export function initialDetector(
  self: PeerId,
  cloud: string,
  now: number,
  options = DEFAULT_DETECTOR_OPTIONS,
): DetectorState {
  return {
    self,
    cloud,
    forwardedProbes: new Map(),
    options,
    peers: new Map(),
    connected: new Set(),
    probeCount: 0,
    healthScore: 0,
    healthRecoversAt: now,
    lastEventAt: now,
    isolatedFrom: new Set(),
    idle: undefined,
  }
}

/** Status of a member; undefined when it is unknown or forgotten. */
export function statusOf(state: DetectorState, peer: PeerId): MemberStatus | undefined {
  return state.peers.get(peer)?.status
}

/** A timeout, scaled by the local health score. */
export function scaled(state: DetectorState, ms: number): number {
  return ms * (1 + state.healthScore)
}

/**
 * Whether this node has been wrong so often that it does not react to gossip with probes. Among overloaded members,
 * those would time out and cause more suspicions, and the load would never fall.
 */
export function isDegraded({ healthScore, options }: DetectorState): boolean {
  return healthScore >= options.degradedHealthScore
}
