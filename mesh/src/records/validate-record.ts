import { MeshError } from '../mesh-error.ts'
import type { Membership, PeerId } from '../trust/membership.ts'
import { causeOf, type RefusalCause } from '../trust/refusals.ts'
import type { VerifySignature } from '../trust/verifier.ts'
import type { StoredRecord } from './owner-records.ts'
import { type ReadRecord, readRecord } from './record-codec.ts'
import type { InsertResult, RecordStore } from './record-store.ts'
import { mayPublish } from './role-rules.ts'
import { topicName, topicOf } from './topics.ts'

/** Everything a record is validated against. */
export interface RecordContext {
  readonly cluster: string
  readonly verify: VerifySignature
  /** The owner's membership, or the reason why it has none; see `Roster`. */
  readonly membershipOf: (peer: PeerId, now: number) => Membership | RefusalCause
  /** Valid records are stored here. */
  readonly store: Pick<RecordStore, 'check' | 'insert'>
}

/**
 * Result of validating a record. `accept` stored; pass it on · `ignore` do not pass it on; the sender is not to blame ·
 * `reject` do not pass it on and lower the sender's score · `fetch-certificate` request the owner's certificate, then
 * validate again with `isCertificateRequested`
 */
export type Verdict =
  | { readonly verdict: 'accept'; readonly stored: StoredRecord; readonly isContradiction: boolean }
  | { readonly verdict: 'ignore'; readonly cause: RefusalCause | 'duplicate'; readonly isContradiction: boolean }
  | { readonly verdict: 'reject'; readonly cause: RefusalCause }
  | { readonly verdict: 'fetch-certificate'; readonly owner: PeerId }

/** Circumstances of a record's arrival. */
export interface Arrival {
  /** Name of the gossipsub topic; undefined for a record from a sync exchange. */
  readonly topic?: string
  /** Whether the owner's certificate was already requested from the sender. */
  readonly isCertificateRequested: boolean
  readonly now: number
}

/** Causes for which the sender is not penalized, because an honest peer's clock, revocations or version may differ. */
const BLAMELESS: ReadonlySet<RefusalCause> = new Set<RefusalCause>([
  'certificate-revoked',
  'definition-stale',
  'rate-limited',
  'record-expired',
  'record-from-future',
  'record-stale',
  'slot-superseded',
  'store-full',
  'too-many-records',
  'version-mismatch',
])

/** Validates a record and stores it if it is valid: form, certificate, role, topic, age, signature. */
export function validateRecord(bytes: Uint8Array, arrival: Arrival, context: RecordContext): Verdict {
  const read = readOrCause(bytes)
  if (typeof read === 'string') return refuse(read)
  const { record } = read
  const member = context.membershipOf(record.owner, arrival.now)
  if (typeof member === 'string') {
    // An expired certificate may have been renewed; then the sender of the record has the new one.
    const isMissing = member === 'no-certificate' || member === 'certificate-expired'
    return isMissing && !arrival.isCertificateRequested
      ? { verdict: 'fetch-certificate', owner: record.owner }
      : refuse(member)
  }
  if (!mayPublish(member, record)) return refuse('wrong-role')
  const topic = topicOf(member)
  if (arrival.topic !== undefined && arrival.topic !== topicName(context.cluster, topic)) return refuse('wrong-topic')
  const freshness = context.store.check(read, arrival.now)
  if (freshness === 'duplicate') return { verdict: 'ignore', cause: 'duplicate', isContradiction: false }
  if (freshness === 'stale') return refuse('record-stale')
  if (!read.isSigned(context.cluster, context.verify)) return refuse('record-forged')
  return verdictOf(context.store.insert(read, topic, arrival.now))
}

function verdictOf(result: InsertResult): Verdict {
  switch (result.outcome) {
    case 'accepted':
      return { verdict: 'accept', stored: result.stored, isContradiction: result.isContradiction }
    case 'duplicate':
      return { verdict: 'ignore', cause: 'duplicate', isContradiction: false }
    case 'stale':
      return { verdict: 'ignore', cause: 'record-stale', isContradiction: result.isContradiction }
    case 'refused':
      return refuse(result.cause)
  }
}

function refuse(cause: RefusalCause): Verdict {
  return BLAMELESS.has(cause) ? { verdict: 'ignore', cause, isContradiction: false } : { verdict: 'reject', cause }
}

function readOrCause(bytes: Uint8Array): ReadRecord | RefusalCause {
  try {
    return readRecord(bytes)
  } catch (error) {
    if (error instanceof MeshError) return causeOf(error)
    throw error
  }
}
