import { sha256 } from '@noble/hashes/sha2.js'
import { utf8ToBytes } from '@noble/hashes/utils.js'
import { equalBytes } from '../encoding/cbor.ts'
import type { SignedRecord } from './record.ts'
import { compareVersions, recordKey, type Version } from './version.ts'

/** Size of a bucket, a key hash and a record fingerprint (a truncated SHA-256). */
export const FINGERPRINT_BYTES = 8
/** Minimum number of buckets in a digest. The count is always a power of two. */
export const MIN_BUCKETS = 8
export const MAX_BUCKETS = 1024
/** Target number of records per bucket. It is small so that one difference needs few summaries. */
const RECORDS_PER_BUCKET = 4
/** Maximum number of summaries per response. The rest follow in the next exchange. */
export const MAX_SUMMARIES = 4096
export const MAX_RECORDS_PER_MESSAGE = 256

/** Fingerprint of a set of records: equal sets have equal digests. */
export interface Digest {
  /** For each bucket, the XOR of its records' fingerprints. */
  readonly buckets: readonly Uint8Array[]
}

/** A record without its content. */
export interface Summary extends Version {
  /** Hash of owner, kind and subject. */
  readonly keyHash: Uint8Array
  /** Hash of its bytes. */
  readonly fingerprint: Uint8Array
}

/** The records in the buckets that differ. */
export interface Summaries {
  readonly bucketCount: number
  /** Buckets that are complete in `entries`; others may differ as well. */
  readonly buckets: readonly number[]
  readonly entries: readonly Summary[]
}

/** Response to the other side's summaries. */
export interface Difference {
  /** Records that the other side lacks or has in an older version. */
  readonly records: readonly Uint8Array[]
  /** Keys of records that the other side has in a newer version. */
  readonly missing: readonly Uint8Array[]
}

/** The records of a topic that two stores compare. */
export type RecordSet = readonly SignedRecord[]

interface Fingerprints {
  readonly keyHash: Uint8Array
  readonly fingerprint: Uint8Array
}

/** Hashes by the bytes of a record: hashing is the most expensive part of an exchange, and records do not change. */
const known = new WeakMap<Uint8Array, Fingerprints>()

/** Digest of a set. @param bucketCount - a power of two @default by the size of the set */
export function digestOf(set: RecordSet, bucketCount: number = bucketCountFor(set.length)): Digest {
  const buckets = Array.from({ length: bucketCount }, () => new Uint8Array(FINGERPRINT_BYTES))
  for (const signed of set) {
    const { keyHash, fingerprint } = fingerprintsOf(signed)
    const bucket = buckets[bucketOf(keyHash, bucketCount)]
    for (let index = 0; bucket !== undefined && index < FINGERPRINT_BYTES; index++) {
      bucket[index] = (bucket[index] ?? 0) ^ (fingerprint[index] ?? 0)
    }
  }
  return { buckets }
}

/** Summarizes the records in the buckets that differ from a peer's digest. Returns no buckets if the sets are equal. */
export function summariesFor(set: RecordSet, theirs: Digest): Summaries {
  const bucketCount = theirs.buckets.length
  const ours = digestOf(set, bucketCount)
  const differing = theirs.buckets.flatMap((fingerprint, bucket) => {
    const own = ours.buckets[bucket]
    return own !== undefined && equalBytes(own, fingerprint) ? [] : [bucket]
  })
  if (differing.length === 0) return { bucketCount, buckets: [], entries: [] }
  const byBucket = groupByBucket(set, bucketCount)
  const buckets: number[] = []
  const entries: Summary[] = []
  for (const bucket of differing) {
    const records = byBucket.get(bucket) ?? []
    if (entries.length + records.length > MAX_SUMMARIES) break
    buckets.push(bucket)
    entries.push(...records.map(summaryOf))
  }
  return { bucketCount, buckets, entries }
}

/**
 * Compares a peer's summaries with this set. Returns the records that the peer lacks and the keys that this side lacks.
 * If not all records fit, the newest are sent first.
 */
export function differenceTo(set: RecordSet, theirs: Summaries): Difference {
  const differing = new Set(theirs.buckets)
  const unseen = new Map(theirs.entries.map((entry) => [keyOf(entry.keyHash), entry]))
  const records: SignedRecord[] = []
  for (const signed of set) {
    const { keyHash, fingerprint } = fingerprintsOf(signed)
    if (!differing.has(bucketOf(keyHash, theirs.bucketCount))) continue
    const key = keyOf(keyHash)
    const entry = unseen.get(key)
    const order = entry === undefined ? 1 : compareVersions(signed.record, entry)
    const isContradiction = order === 0 && entry !== undefined && keyOf(fingerprint) !== keyOf(entry.fingerprint)
    if (order > 0 || isContradiction) records.push(signed)
    // When two records have the same version, both sides need both to detect the contradiction and to choose the same
    // one.
    if (order >= 0 && !isContradiction) unseen.delete(key)
  }
  const missing = [...unseen.values()].map((entry) => entry.keyHash)
  return { records: firstOf(records), missing: missing.slice(0, MAX_RECORDS_PER_MESSAGE) }
}

/** Returns the records that the peer requested. */
export function requestedRecords(set: RecordSet, missing: readonly Uint8Array[]): readonly Uint8Array[] {
  const keys = new Set(missing.slice(0, MAX_RECORDS_PER_MESSAGE).map(keyOf))
  return firstOf(set.filter((signed) => keys.has(keyOf(fingerprintsOf(signed).keyHash))))
}

function firstOf(records: readonly SignedRecord[]): readonly Uint8Array[] {
  const newest = [...records].sort((a, b) => b.record.issuedAt - a.record.issuedAt)
  return newest.slice(0, MAX_RECORDS_PER_MESSAGE).map((signed) => signed.bytes)
}

function bucketCountFor(size: number): number {
  const missing = 2 ** Math.ceil(Math.log2(Math.max(1, size / RECORDS_PER_BUCKET)))
  return Math.min(MAX_BUCKETS, Math.max(MIN_BUCKETS, missing))
}

function fingerprintsOf(signed: SignedRecord): Fingerprints {
  const found = known.get(signed.bytes)
  if (found !== undefined) return found
  const keyHash = sha256(utf8ToBytes(`${signed.record.owner}/${recordKey(signed.record)}`)).subarray(
    0,
    FINGERPRINT_BYTES,
  )
  const prints = { keyHash, fingerprint: sha256(signed.bytes).subarray(0, FINGERPRINT_BYTES) }
  known.set(signed.bytes, prints)
  return prints
}

function summaryOf(signed: SignedRecord): Summary {
  const { bootId, sequence } = signed.record
  return { bootId, sequence, ...fingerprintsOf(signed) }
}

function groupByBucket(set: RecordSet, bucketCount: number): ReadonlyMap<number, readonly SignedRecord[]> {
  return Map.groupBy(set, (signed) => bucketOf(fingerprintsOf(signed).keyHash, bucketCount))
}

function bucketOf(keyHash: Uint8Array, bucketCount: number): number {
  return (((keyHash[0] ?? 0) << 8) | (keyHash[1] ?? 0)) & (bucketCount - 1)
}

function keyOf(bytes: Uint8Array | undefined): string {
  return bytes === undefined ? '' : bytes.toHex()
}
