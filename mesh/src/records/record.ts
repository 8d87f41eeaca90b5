import type { PeerId } from '../trust/membership.ts'

/**
 * Kinds of records. `role-rules.ts` says which role may publish which kind.
 *
 * `presence` the member is here, with its addresses · `service` a fixed service and its health · `suspicion`
 * another member is unreachable · `departure` the member has left on purpose
 */
export type RecordKind = 'presence' | 'service' | 'suspicion' | 'departure'

/**
 * A signed statement of one member. For each (owner, kind, subject) the highest (bootId, sequence) wins everywhere, so
 * that all members converge whatever the order of arrival.
 */
export interface MeshRecord {
  readonly owner: PeerId
  /** Epoch milliseconds at which the owner's process started; a restart outdates all its earlier records. */
  readonly bootId: number
  /** Counts up with each record of the owner since its start. */
  readonly sequence: number
  readonly kind: RecordKind
  /** Subject within the kind: a service name, a suspected PeerId, or empty. */
  readonly subject: string
  /** Epoch milliseconds by the owner's clock. */
  readonly issuedAt: number
  /** Lifetime after the record was received, unless it is refreshed. */
  readonly ttlMs: number
  /** By kind; see `payloads.ts`. */
  readonly payload: unknown
}

/** A record with the signed bytes, so that it can be passed on unchanged. */
export interface SignedRecord {
  readonly record: MeshRecord
  /** Encoded record and signature, at most `MAX_RECORD_BYTES`. */
  readonly bytes: Uint8Array
}

export const MAX_RECORD_BYTES = 512
/** Lifetime of records and their refresh interval. */
export interface RefreshPolicy {
  readonly ttlMs: number
  readonly refreshMs: number
}

export const DEFAULT_TTL_MS = 90_000
export const REFRESH_INTERVAL_MS = 30_000
/** For topics with few subscribers, and for suspicions; it takes three lost refreshes for a record to expire. */
export const DEFAULT_REFRESH: RefreshPolicy = { ttlMs: DEFAULT_TTL_MS, refreshMs: REFRESH_INTERVAL_MS }
/**
 * For the topic that all members follow. Each refresh reaches each member once per neighbor, which is most of the
 * traffic of an idle worker. Deaths are found by suspicions, not by expiry, and changes are published at once. A refresh
 * that is lost comes with the next sync, before the record expires.
 */
export const DIRECTORY_REFRESH: RefreshPolicy = { ttlMs: 600_000, refreshMs: 300_000 }
