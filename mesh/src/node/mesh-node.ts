import type { Secret } from '@muster/protocol/secret.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { ProbeSpec } from '../directory/probes.ts'
import type { RememberedPeer } from '../membership/dialing/dialing-state.ts'
import type { Mesh } from '../mesh.ts'
import type { DeparturePayload, PresencePayload } from '../records/payloads.ts'
import type { ProgramRequests } from '../rpc/program-requests.ts'
import type { MeshStorage } from '../storage/mesh-storage.ts'
import type { NetworkHost } from '../transport/network-host.ts'
import type { Trust } from '../trust/definition.ts'
import type { Identity } from '../trust/identity.ts'
import type { Issuer, IssuerDeps } from '../trust/issuer.ts'
import type { PeerId } from '../trust/membership.ts'

/** Way into the cluster. */
export type NodeAdmission =
  /** With a token of the issuer; later with the stored certificate. */
  | {
      readonly kind: 'join'
      readonly issuer: PeerId
      /** Multiaddrs of the issuer. */
      readonly addresses: readonly string[]
      readonly token: Secret
      /** The cloud's identifier of this machine. */
      readonly instance?: string
    }
  /**
   * The definition names this node's key: a coordinator or a cloud agent. `definition` is the newest known compact JWS.
   */
  | { readonly kind: 'named'; readonly definition: string }

/** Options of an issuer; its journal is in `storage`. */
export type NodeIssuer = Pick<IssuerDeps, 'approve'>

/** Dependencies of a node. */
export interface MeshNodeDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly host: NetworkHost
  /** Must have the same key as the host. */
  readonly identity: Identity
  readonly storage: MeshStorage
  readonly trust: Trust
  readonly admission: NodeAdmission
  /** Peers to dial first and in every round, besides those in the definition. */
  readonly rendezvous: readonly Pick<RememberedPeer, 'peer' | 'addresses'>[]
  /** Name and version for people, at most 24 bytes. */
  readonly program: string
  /** IP address at which programs of other machines reach this one, if any. Called again when addresses change. */
  readonly userAddress: () => string | undefined
  /** Performs one functional probe. Resolves false, or rejects, when it fails. */
  readonly performProbe: (spec: ProbeSpec, signal: AbortSignal) => Promise<boolean>
  /** Makes this node an issuer; for cloud agents and coordinators. */
  readonly issuer?: NodeIssuer
}

/** A node of one cluster. */
export interface MeshNode {
  readonly mesh: Mesh
  /** Ready once it runs, not only once it is a member: see `mesh.phase()`. Leaves the cluster when it ends. */
  readonly service: Service
  readonly programs: ProgramRequests
  /** Only with `deps.issuer`, from the moment the service is ready. */
  readonly issuer: () => Issuer | undefined
  /** Sets the state in this member's presence record. @default ready */
  setState(state: PresencePayload['state']): void
  /**
   * Accepts a definition or revocation list that this program has signed or received, and passes it on.
   *
   * @throws {MeshError} as `Roster.acceptDefinition`, `Roster.acceptRevocations`
   */
  acceptDefinition(token: string): Promise<void>
  acceptRevocations(token: string): Promise<void>
  /** The cloud confirms that the machine of this member is deleted. */
  confirmGone(peer: PeerId): void
  /**
   * Revokes a member that this node has admitted, for good: all members forget its records at once, and those who join later
   * never hear of it.
   *
   * @throws {MeshError} try-later - this node knows no definition yet; {StorageError} as `acceptRevocations`
   */
  expel(peer: PeerId): Promise<void>
  /**
   * Announces the departure, then detaches from the network. The service keeps running until it is aborted. Idempotent.
   */
  leave(reason: DeparturePayload['reason']): Promise<void>
}
