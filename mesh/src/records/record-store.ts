import { type Bucket, fullBucket, type Rate, takeFrom } from '@muster/runtime/async/token-bucket.ts'
import { MAX_CLOCK_SKEW_MS, type PeerId } from '../trust/membership.ts'
import type { RefusalCause } from '../trust/refusals.ts'
import { type Freshness, OwnerRecords, type StoredRecord } from './owner-records.ts'
import type { MeshRecord, RecordKind, SignedRecord } from './record.ts'
import type { Topic } from './topics.ts'
import { recordKey } from './version.ts'

/** Limits of a store. A hostile member can fill only its own share. */
export interface RecordStoreLimits {
  /** Live records in total. @default 20,000: several times a cluster of 1000 */
  readonly maxRecords: number
  /** Live records of one owner. @default 24: presence, service, departure and 20 suspicions */
  readonly maxPerOwner: number
  /** Known owners. @default 10,000 */
  readonly maxOwners: number
  /**
   * Rate limit for one owner's records. @default 1 per second, with a burst of 48: enough to refresh all its records
   */
  readonly rate: Rate
  /** Time for which an owner's versions are kept after its last record. @default 24 h, the longest absence of a node */
  readonly floorMs: number
}

export const DEFAULT_STORE_LIMITS: RecordStoreLimits = {
  maxRecords: 20_000,
  maxPerOwner: 24,
  maxOwners: 10_000,
  rate: { perSecond: 1, burst: 48 },
  floorMs: 24 * 60 * 60_000,
}

/** Result of inserting a record. */
export type InsertResult =
  | {
      readonly outcome: 'accepted'
      readonly stored: StoredRecord
      /** Records that it replaces. */
      readonly outdated: readonly StoredRecord[]
      /** The owner has signed two different records with the same version. */
      readonly isContradiction: boolean
    }
  | { readonly outcome: 'duplicate' }
  | { readonly outcome: 'stale'; readonly isContradiction: boolean }
  | { readonly outcome: 'refused'; readonly cause: RefusalCause }

/**
 * Stores the newest record for each owner, kind and subject. Stores that receive the same records converge regardless
 * of order and duplicates, except for limits and expiry. Signatures and roles must be checked first.
 */
export interface RecordStore {
  /** Result of `insert` without its limits. Needs no signature check, so call it before one. */
  readonly check: (incoming: SignedRecord, now: number) => Freshness | RefusalCause
  readonly insert: (incoming: SignedRecord, topic: Topic, now: number) => InsertResult
  /** Removes expired records; call it at least once a second and before reading. @returns the removed ones */
  readonly expire: (now: number) => readonly StoredRecord[]
  /** Epoch milliseconds before which `expire` has nothing to do. */
  readonly expiresAt: () => number
  readonly get: (owner: PeerId, kind: RecordKind, subject: string) => StoredRecord | undefined
  readonly ofOwner: (owner: PeerId) => readonly StoredRecord[]
  readonly all: () => readonly StoredRecord[]
  readonly size: () => number
}

interface Owner {
  readonly records: OwnerRecords
  bucket: Bucket
}

/** Creates an empty store. */
export function createRecordStore(options: Partial<RecordStoreLimits> = {}): RecordStore {
  const limits = { ...DEFAULT_STORE_LIMITS, ...options }
  const owners = new Map<PeerId, Owner>()
  let size = 0
  /** Time before which nothing expires; may be too early, never too late. */
  let nextExpiryAt = Number.POSITIVE_INFINITY

  const freshnessOf = (incoming: SignedRecord): Freshness =>
    owners.get(incoming.record.owner)?.records.freshnessOf(incoming) ?? 'new'
  const check = (incoming: SignedRecord, now: number) => causeOfTime(incoming.record, now) ?? freshnessOf(incoming)

  const put = (
    owner: Owner,
    incoming: SignedRecord,
    topic: Topic,
    now: number,
    isContradiction: boolean,
  ): InsertResult => {
    const bucket = takeFrom(owner.bucket, limits.rate, now)
    if (bucket === undefined) return { outcome: 'refused', cause: 'rate-limited' }
    owner.bucket = bucket
    const stored = toStoredRecord(incoming, topic, now)
    const before = owner.records.liveCount
    const outdated = owner.records.put(stored)
    size += owner.records.liveCount - before
    nextExpiryAt = Math.min(nextExpiryAt, stored.expiresAt)
    return { outcome: 'accepted', stored, outdated, isContradiction }
  }

  return {
    check,
    insert(incoming, topic, now) {
      const freshness = check(incoming, now)
      if (freshness === 'duplicate') return { outcome: 'duplicate' }
      if (freshness === 'stale') return { outcome: 'stale', isContradiction: false }
      if (freshness === 'contradicts-and-loses') return { outcome: 'stale', isContradiction: true }
      if (!isWinning(freshness)) return { outcome: 'refused', cause: freshness }
      const owner = owners.get(incoming.record.owner) ?? addOwner(owners, limits, now, incoming.record.owner)
      if (owner === undefined) return { outcome: 'refused', cause: 'store-full' }
      const cause = causeOfSize(owner, incoming.record, size, limits)
      if (cause !== undefined) return { outcome: 'refused', cause }
      return put(owner, incoming, topic, now, freshness === 'contradicts-and-wins')
    },
    expire(now) {
      if (now < nextExpiryAt) return []
      const expired: StoredRecord[] = []
      for (const { records } of owners.values()) {
        if (records.expiresAt <= now) expired.push(...records.expire(now))
      }
      size -= expired.length
      forgetOwners(owners, now - limits.floorMs)
      nextExpiryAt = earliestOf(owners)
      return expired
    },
    expiresAt: () => nextExpiryAt,
    get: (owner, kind, subject) => owners.get(owner)?.records.stored(recordKey({ kind, subject })),
    ofOwner: (owner) => owners.get(owner)?.records.live() ?? [],
    all() {
      const found: StoredRecord[] = []
      for (const { records } of owners.values()) records.addLive(found)
      return found
    },
    size: () => size,
  }
}

function toStoredRecord({ record, bytes }: SignedRecord, topic: Topic, now: number): StoredRecord {
  return { record, bytes, topic, receivedAt: now, expiresAt: endOf(record, now) }
}

/**
 * Expiry of a record: its TTL after it was received, but no later than the owner's clock and the allowed skew permit.
 * Otherwise members that pass it on to each other would keep it alive forever.
 */
function endOf(record: MeshRecord, now: number): number {
  return Math.min(now + record.ttlMs, record.issuedAt + record.ttlMs + MAX_CLOCK_SKEW_MS)
}

function isWinning(freshness: Freshness | RefusalCause): freshness is 'new' | 'newer' | 'contradicts-and-wins' {
  return freshness === 'new' || freshness === 'newer' || freshness === 'contradicts-and-wins'
}

function causeOfTime(record: MeshRecord, now: number): RefusalCause | undefined {
  const latest = now + MAX_CLOCK_SKEW_MS
  if (record.issuedAt > latest || record.bootId > latest) return 'record-from-future'
  return endOf(record, now) <= now ? 'record-expired' : undefined
}

function causeOfSize(
  { records }: Owner,
  record: MeshRecord,
  size: number,
  limits: RecordStoreLimits,
): RefusalCause | undefined {
  if (!records.isGrownBy(record)) return undefined
  if (records.liveCount >= limits.maxPerOwner) return 'too-many-records'
  return size >= limits.maxRecords ? 'store-full' : undefined
}

function addOwner(owners: Map<PeerId, Owner>, limits: RecordStoreLimits, now: number, peer: PeerId): Owner | undefined {
  if (owners.size >= limits.maxOwners && !evictQuietestOwner(owners)) return undefined
  const owner = { records: new OwnerRecords(limits.maxPerOwner, now), bucket: fullBucket(limits.rate, now) }
  owners.set(peer, owner)
  return owner
}

function forgetOwners(owners: Map<PeerId, Owner>, before: number): void {
  const isOver = ({ records }: Owner) => records.liveCount === 0 && records.lastSeenAt < before
  for (const [peer, owner] of owners) if (isOver(owner)) owners.delete(peer)
}

/** Frees capacity by removing the longest-silent owner that has no live records. */
function evictQuietestOwner(owners: Map<PeerId, Owner>): boolean {
  const quiet = [...owners].filter(([, { records }]) => records.liveCount === 0)
  const [first] = quiet.sort(([, a], [, b]) => a.records.lastSeenAt - b.records.lastSeenAt)
  return first !== undefined && owners.delete(first[0])
}

/** Time of the next expiry; infinite without live records. */
function earliestOf(owners: ReadonlyMap<PeerId, Owner>): number {
  let earliest = Number.POSITIVE_INFINITY
  for (const { records } of owners.values()) earliest = Math.min(earliest, records.expiresAt)
  return earliest
}
