import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { SignedDefinition } from '../trust/definition.ts'
import type { Membership, PeerId } from '../trust/membership.ts'
import type { RefusalCause } from '../trust/refusals.ts'
import type { RevocationLists } from '../trust/revocation.ts'

/** An issuer and its addresses. */
export interface IssuerAddress {
  readonly peer: PeerId
  /** Multiaddrs; may be empty when the network can find the peer. */
  readonly addresses: readonly string[]
}

/**
 * Join status. `problem` is a one-line message about a current problem.
 *
 * `joining` no certificate yet · `member` · `lapsed` the certificate has expired, and renewal is being retried ·
 * `refused` permanently
 */
export type JoiningPhase =
  | { readonly phase: 'joining'; readonly problem: string | undefined }
  | { readonly phase: 'member'; readonly problem: string | undefined }
  | { readonly phase: 'lapsed'; readonly problem: string | undefined }
  | { readonly phase: 'refused'; readonly cause: RefusalCause; readonly problem: string }

/** Credentials of a member; always stored before they are announced. */
export interface Credentials {
  readonly membership: Membership
  /** Compact JWS, shown to other members. */
  readonly certificate: string
  readonly definition: SignedDefinition
  readonly revocations: RevocationLists
}

/** Joining a cluster and staying in it. */
export interface Joining {
  phase(): JoiningPhase
  /** The newest credentials; undefined before the first join. They may have expired: see `phase`. */
  credentials(): Credentials | undefined
  /**
   * Accepts a newer definition from another source. Renewals go to its agents from now on.
   *
   * @throws {MeshError} bad-certificate - as `newerDefinition`
   */
  acceptDefinition(definition: SignedDefinition): void
  /** Calls the listener when phase or credentials change. @returns unsubscribes */
  onChange(listener: () => void): () => void
  /** Joins and renews until it is stopped. It is ready immediately, and keeps running after a permanent refusal. */
  readonly service: Service
}
