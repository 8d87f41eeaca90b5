import { compareBytes, encodeCanonical } from '../encoding/cbor.ts'
import type { Codec } from '../encoding/codec.ts'
import type { PeerId } from '../trust/membership.ts'
import { PAYLOADS, type Payload } from './payloads.ts'
import { DEFAULT_REFRESH, type MeshRecord, type RecordKind, type RefreshPolicy } from './record.ts'
import { recordKey } from './version.ts'

/** Minimum interval between publications of one statement. Faster changes are coalesced. */
const MIN_PUBLISH_INTERVAL_MS = 1000
/** Fraction by which refresh intervals vary, so that members do not publish in lockstep. */
const REFRESH_JITTER = 0.2

/** One statement of this member. */
interface Statement {
  readonly kind: RecordKind
  readonly subject: string
  readonly payload: unknown
  /** Epoch milliseconds of the last publication; undefined before the first. */
  readonly publishedAt: number | undefined
  readonly dueAt: number
}

/** The statements of this member and their schedule. Immutable; the `next…` functions return the following value. */
export interface OwnRecords {
  readonly owner: PeerId
  readonly bootId: number
  readonly refresh: RefreshPolicy
  /** Sequence number of the next record. */
  readonly sequence: number
  readonly statements: ReadonlyMap<string, Statement>
  /** No statement is due from `from` (inclusive) to `until` (exclusive). */
  readonly quiet: Quiet
}

/** Epoch milliseconds. */
interface Quiet {
  readonly from: number
  readonly until: number
}

const NOTHING_STATED: Quiet = { from: Number.NEGATIVE_INFINITY, until: Number.POSITIVE_INFINITY }

/**
 * The bootId of this start: the clock, but always above that of the last start. Otherwise, after the clock was set
 * back, the other members would ignore this one. The caller stores it before anything is published.
 *
 * @param last - of the last start of this identity; undefined for the first
 */
export function nextBootId(now: number, last: number | undefined): number {
  return last === undefined ? now : Math.max(now, last + 1)
}

/** Returns the initial state, without statements. @param refresh - for all kinds except suspicions */
export function startOwnRecords(owner: PeerId, bootId: number, refresh: RefreshPolicy = DEFAULT_REFRESH): OwnRecords {
  return { owner, bootId, refresh, sequence: 0, statements: new Map(), quiet: NOTHING_STATED }
}

/**
 * Adds a statement or replaces the one with the same kind and subject. An equal statement changes nothing. A change is
 * due immediately, but no sooner than `MIN_PUBLISH_INTERVAL_MS` after the last publication.
 *
 * @throws {MeshError} malformed - the payload is outside the bounds of its kind
 */
export function nextStatement<K extends RecordKind>(
  own: OwnRecords,
  statement: { readonly kind: K; readonly subject: string; readonly payload: Payload<K> },
  now: number,
): OwnRecords {
  const key = recordKey(statement)
  const before = own.statements.get(key)
  const encoded = encodePayload(statement.kind, statement.payload)
  if (before !== undefined && compareBytes(encodePayload(before.kind, before.payload), encoded) === 0) return own
  const dueAt = before?.publishedAt === undefined ? now : Math.max(now, before.publishedAt + MIN_PUBLISH_INTERVAL_MS)
  return withStatements(
    own,
    new Map(own.statements).set(key, { ...statement, publishedAt: before?.publishedAt, dueAt }),
  )
}

/** Withdraws a statement: its record is no longer refreshed and expires. */
export function nextWithdrawal(own: OwnRecords, kind: RecordKind, subject: string): OwnRecords {
  const statements = new Map(own.statements)
  return statements.delete(recordKey({ kind, subject })) ? withStatements(own, statements) : own
}

/**
 * Makes this member's statements about itself due now: after a network split, or to refute a suspicion. Its suspicions
 * keep their schedule. Each would cause a refutation that repeats further suspicions, and the storm would sustain itself.
 */
export function nextRefresh(own: OwnRecords, now: number): OwnRecords {
  const statements = new Map(own.statements)
  for (const [key, statement] of own.statements)
    if (statement.kind !== 'suspicion') statements.set(key, { ...statement, dueAt: Math.min(statement.dueAt, now) })
  return withStatements(own, statements)
}

/**
 * Returns the records to sign and publish now.
 *
 * @param fraction - returns a random number in [0, 1), for refresh jitter
 */
export function nextPublication(
  own: OwnRecords,
  now: number,
  fraction: () => number,
): { readonly own: OwnRecords; readonly publish: readonly MeshRecord[] } {
  // Called after every event, and mostly nothing is due.
  if (!isPublicationDue(own, now)) return { own, publish: [] }
  const publish: MeshRecord[] = []
  const statements = new Map(own.statements)
  for (const [key, statement] of own.statements) {
    const { ttlMs, refreshMs } = refreshPolicyOf(own, statement)
    if (!isDue(statement, now, refreshMs)) continue
    const { kind, subject, payload } = statement
    const sequence = own.sequence + publish.length
    const { owner, bootId } = own
    publish.push({ owner, bootId, sequence, kind, subject, issuedAt: now, ttlMs, payload })
    const waitMs = refreshMs * (1 + REFRESH_JITTER * (2 * fraction() - 1))
    statements.set(key, { ...statement, publishedAt: now, dueAt: now + Math.round(waitMs) })
  }
  return { own: withStatements({ ...own, sequence: own.sequence + publish.length }, statements), publish }
}

/** Suspicions are always short-lived, because they are soon refuted or confirmed. */
function refreshPolicyOf(own: OwnRecords, { kind }: Statement): RefreshPolicy {
  return kind === 'suspicion' ? DEFAULT_REFRESH : own.refresh
}

/** A clock that was set back must not silence this member until it catches up. */
function isDue({ dueAt }: Statement, now: number, refreshMs: number): boolean {
  return now >= dueAt || now < dueAt - 2 * refreshMs
}

function withStatements(own: OwnRecords, statements: OwnRecords['statements']): OwnRecords {
  let { from, until } = NOTHING_STATED
  for (const statement of statements.values()) {
    from = Math.max(from, statement.dueAt - 2 * refreshPolicyOf(own, statement).refreshMs)
    until = Math.min(until, statement.dueAt)
  }
  return { ...own, statements, quiet: { from, until } }
}

/** `nextPublication` has something to do. */
export function isPublicationDue({ quiet }: OwnRecords, now: number): boolean {
  return now < quiet.from || now >= quiet.until
}

/** Time at which `nextPublication` has something to do; infinite without statements. */
export function publicationDueAt(own: OwnRecords): number {
  return own.quiet.until
}

function encodePayload(kind: RecordKind, payload: unknown): Uint8Array {
  const codec: Codec<unknown> = PAYLOADS[kind]
  return encodeCanonical(codec.encode(payload))
}
