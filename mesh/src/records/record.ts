import type { PeerId } from '../trust/membership.ts'

/**
 * Record kinds. `role-rules.ts` defines which role may publish which kind.
 *
 * `presence` the member's state and addresses · `service` a fixed service and its health · `suspicion` another member
 * is unreachable · `departure` the member left gracefully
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
  /** Increases with each record since the owner's process started. */
  readonly sequence: number
  readonly kind: RecordKind
  /** Subject within the kind: a service name, a suspected PeerId, or empty. */
  readonly subject: string
  /** Epoch milliseconds by the owner's clock. */
  readonly issuedAt: number
  /** Lifetime after the record was received, unless it is refreshed. */
  readonly ttlMs: number
  /** Depends on the kind; see `payloads.ts`. */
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
/** Refresh policy for suspicions and topics with few subscribers. A record expires after three lost refreshes. */
export const DEFAULT_REFRESH: RefreshPolicy = { ttlMs: DEFAULT_TTL_MS, refreshMs: REFRESH_INTERVAL_MS }
/**
 * Refresh policy for the topic that all members follow. It is slow because each refresh reaches every member once per
 * neighbor, which dominates an idle worker's traffic. Failures are detected by suspicions rather than expiry, changes
 * are published immediately, and a lost refresh arrives with the next sync.
 */
export const DIRECTORY_REFRESH: RefreshPolicy = { ttlMs: 600_000, refreshMs: 300_000 }
