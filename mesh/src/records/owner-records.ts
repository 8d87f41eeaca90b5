import type { MeshRecord, SignedRecord } from './record.ts'
import type { Topic } from './topics.ts'
import { compareRecords, compareVersions, recordKey, type Version } from './version.ts'

/** A stored record. */
export interface StoredRecord extends SignedRecord {
  readonly topic: Topic
  readonly receivedAt: number
  /** Epoch milliseconds by this node's clock. */
  readonly expiresAt: number
}

/** A record compared with the stored one of the same owner, kind and subject. */
export type Freshness = 'new' | 'newer' | 'duplicate' | 'stale' | 'contradicts-and-wins' | 'contradicts-and-loses'

/** The newest version of one kind and subject, and its record unless that has expired. */
interface Entry {
  readonly version: Version
  readonly stored: StoredRecord | undefined
  readonly touchedAt: number
}

/**
 * The records of one owner. When a record expires, its version is kept as a floor, so that older records cannot be
 * replayed. Above `maxFloors` the oldest floors merge into one for all unknown keys.
 */
export class OwnerRecords {
  readonly #entries = new Map<string, Entry>()
  readonly #maxFloors: number
  #bootId = 0
  #floor: Version | undefined
  #liveCount = 0
  #expiresAt = Number.POSITIVE_INFINITY
  #lastSeenAt: number

  constructor(maxFloors: number, now: number) {
    this.#maxFloors = maxFloors
    this.#lastSeenAt = now
  }

  /** Number of records that have not expired. */
  get liveCount(): number {
    return this.#liveCount
  }

  /** Epoch milliseconds of the last accepted record. */
  get lastSeenAt(): number {
    return this.#lastSeenAt
  }

  /** The record, if accepted, adds to the live ones. One of a later boot replaces all. */
  isGrownBy(record: MeshRecord): boolean {
    return record.bootId <= this.#bootId && this.stored(recordKey(record)) === undefined
  }

  stored(key: string): StoredRecord | undefined {
    return this.#entries.get(key)?.stored
  }

  live(): readonly StoredRecord[] {
    const found: StoredRecord[] = []
    this.addLive(found)
    return found
  }

  /** Appends the live records to a list: whole stores are listed often. */
  addLive(to: StoredRecord[]): void {
    for (const { stored } of this.#entries.values()) if (stored !== undefined) to.push(stored)
  }

  /** Epoch milliseconds at which the first live record expires; infinite without any. */
  get expiresAt(): number {
    return this.#expiresAt
  }

  freshnessOf(incoming: SignedRecord): Freshness {
    const { record } = incoming
    if (record.bootId < this.#bootId) return 'stale'
    const entry = this.#entries.get(recordKey(record))
    if (entry === undefined) {
      return this.#floor !== undefined && compareVersions(record, this.#floor) <= 0 ? 'stale' : 'new'
    }
    const order = compareVersions(record, entry.version)
    if (order !== 0) return order < 0 ? 'stale' : 'newer'
    if (entry.stored === undefined) return 'stale'
    const tie = compareRecords(incoming, entry.stored)
    if (tie === 0) return 'duplicate'
    return tie > 0 ? 'contradicts-and-wins' : 'contradicts-and-loses'
  }

  /** Stores a record that is newer. @returns the stored records that it replaces */
  put(stored: StoredRecord): readonly StoredRecord[] {
    const { bootId, sequence } = stored.record
    const outdated = bootId > this.#bootId ? this.#restart(bootId) : []
    const key = recordKey(stored.record)
    const before = this.#entries.get(key)?.stored
    if (before === undefined) this.#liveCount += 1
    this.#entries.set(key, { version: { bootId, sequence }, stored, touchedAt: stored.receivedAt })
    this.#lastSeenAt = stored.receivedAt
    const isFirstReplaced = before?.expiresAt === this.#expiresAt
    this.#expiresAt = isFirstReplaced ? this.#earliestExpiry() : Math.min(this.#expiresAt, stored.expiresAt)
    return before === undefined ? outdated : [...outdated, before]
  }

  /** Removes expired records and keeps their versions as floors. */
  expire(now: number): readonly StoredRecord[] {
    if (this.#expiresAt > now) return []
    const expired = this.live().filter((stored) => stored.expiresAt <= now)
    for (const { record } of expired) {
      const { bootId, sequence } = record
      this.#entries.set(recordKey(record), { version: { bootId, sequence }, stored: undefined, touchedAt: now })
    }
    this.#liveCount -= expired.length
    this.#expiresAt = this.#earliestExpiry()
    this.#mergeFloors()
    return expired
  }

  /** A restart of the owner outdates all its earlier records, so its bootId replaces every floor. */
  #restart(bootId: number): readonly StoredRecord[] {
    const outdated = this.live()
    this.#entries.clear()
    this.#floor = undefined
    this.#liveCount = 0
    this.#expiresAt = Number.POSITIVE_INFINITY
    this.#bootId = bootId
    return outdated
  }

  #earliestExpiry(): number {
    let earliest = Number.POSITIVE_INFINITY
    for (const { stored } of this.#entries.values()) {
      if (stored !== undefined && stored.expiresAt < earliest) earliest = stored.expiresAt
    }
    return earliest
  }

  #mergeFloors(): void {
    const floors = [...this.#entries].filter(([, entry]) => entry.stored === undefined)
    floors.sort(([, a], [, b]) => a.touchedAt - b.touchedAt)
    for (const [key, { version }] of floors.slice(0, Math.max(0, floors.length - this.#maxFloors))) {
      this.#entries.delete(key)
      if (this.#floor === undefined || compareVersions(version, this.#floor) > 0) this.#floor = version
    }
  }
}
