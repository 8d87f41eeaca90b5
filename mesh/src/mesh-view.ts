import type { Endpoint } from './directory/resolve.ts'
import type { MemberStatus } from './membership/failure-detector/detector-state.ts'
import type { RecordKind } from './records/record.ts'
import type { ConnectionView, TrafficCounts } from './transport/network-host.ts'
import type { SignedDefinition } from './trust/definition.ts'
import type { Membership, PeerId } from './trust/membership.ts'
import type { RefusalCause } from './trust/refusals.ts'

/**
 * Phase of a node's membership: `joining` requests its certificate · `member` · `lapsed` the certificate has expired;
 * renewal is still tried · `refused` permanently, with the cause · `left`
 */
export type MeshPhase =
  | { readonly phase: 'joining'; readonly problem: string | undefined }
  | { readonly phase: 'member' }
  | { readonly phase: 'lapsed'; readonly problem: string | undefined }
  | { readonly phase: 'refused'; readonly cause: RefusalCause }
  | { readonly phase: 'left' }

/** One member as this node sees it. Ages are milliseconds by this node's clock. */
export interface MemberView {
  readonly peer: PeerId
  readonly isSelf: boolean
  readonly role: Membership['role']
  readonly slot: Membership['slot']
  readonly status: MemberStatus
  /** Whether it accepts no new work and is about to be deleted. */
  readonly isDraining: boolean
  /** Time since its last record or message. Undefined if there was none yet. */
  readonly lastSeenAgoMs: number | undefined
  readonly connection: ConnectionView | undefined
  /** IP address for users' programs, if the member has published one. */
  readonly address: string | undefined
  readonly program: string | undefined
  readonly certificateExpiresAt: number | undefined
  /** Set if it has received this node's definition, and has kept an older one. Only cloud agents know this. */
  readonly refusesDefinition?: true
}

/** An event on this node, for `trace`; the newest 500 are kept. */
export interface TraceEntry {
  /** Epoch milliseconds. */
  readonly at: number
  /**
   * For example `connected`, `disconnected`, `suspect`, `gone`, `record`, `endpoints`, `refused`, `joined`, `renewed`.
   */
  readonly event: string
  readonly peer?: PeerId
  readonly kind?: RecordKind
  /** One-line message without secrets. */
  readonly text: string
}

/** Counts for metrics, since the start; names with "Now" are current values. */
export interface MeshCounts {
  readonly members: Readonly<Record<MemberStatus, number>>
  readonly connectionsNow: number
  readonly recordsNow: number
  readonly recordsReceived: number
  readonly recordsRefused: ReadonlyMap<RefusalCause, number>
  readonly syncs: number
  readonly syncFailures: number
  readonly dials: number
  readonly dialFailures: number
  readonly suspicions: number
  readonly refutations: number
  readonly traffic: TrafficCounts
}

/** The mesh of one cluster, as programs use it. */
export interface Mesh {
  readonly cluster: string
  readonly self: PeerId
  phase(): MeshPhase
  membership(): Membership | undefined
  /** The result of this node's own probes. `unknown` until they have run, or if its service has none. */
  ownHealth(): 'unknown' | 'passing' | 'failing'
  /** The newest accepted definition; undefined before the first. */
  definition(): SignedDefinition | undefined
  /** Instances of a service, best first; see `directory/resolve.ts`. */
  resolve(service: string): readonly Endpoint[]
  services(): readonly string[]
  members(): readonly MemberView[]
  trace(): readonly TraceEntry[]
  /** @returns unsubscribes */
  onTrace(listener: (entry: TraceEntry) => void): () => void
  counts(): MeshCounts
  /** Calls the listener after the phase, members or endpoints change, batched over 100 ms. @returns unsubscribes */
  onChange(listener: () => void): () => void
}
