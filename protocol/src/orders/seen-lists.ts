import { sha256 } from '@noble/hashes/sha2.js'
import { utf8ToBytes } from '@noble/hashes/utils.js'
import { type Static, Type } from 'typebox'
import { encodeBase64url } from '../encoding/bytes.ts'

/*
 * The coordinator distributes the signed access lists of machines and clouds. A malicious coordinator, or one restored
 * from a backup, could serve an old list that still contains a removed user. To detect such a rollback, each client
 * remembers the newest list it has seen.
 */

/** Identifies a signed list. The version alone is not enough, because it can repeat after a restore. */
export const SeenList = Type.Object({
  version: Type.Integer({ minimum: 1 }),
  /** SHA-256 of the statement, base64url. */
  digest: Type.String(),
})
export type SeenList = Static<typeof SeenList>

/** The newest list that a client has seen, by machine or cloud id. */
export const SeenLists = Type.Record(Type.String(), SeenList)
export type SeenLists = Static<typeof SeenLists>

/** Maximum number of lists remembered, to fit in browser storage. The most recently changed ones are kept. */
const MAX_SEEN = 2000

/**
 * Reasons why a list is stale until its owner signs it again.
 *
 * - `older`: this client has seen a newer one
 * - `behind`: the machine or cloud agent has a newer one
 * - `unknown-signer`: the client that signed it has been removed
 */
export type StaleReason = 'older' | 'behind' | 'unknown-signer'

/** One of the account's lists, as returned by the coordinator. */
export interface ShownList extends SeenList {
  /** Whether it was signed by one of the account's current clients. */
  readonly isSignerKnown: boolean
}

/** Computes the fingerprint of a signed list. */
export function seenListOf(version: number, statement: string): SeenList {
  return { version, digest: encodeBase64url(sha256(utf8ToBytes(statement))) }
}

/**
 * Decides whether a list is stale.
 *
 * @param latest - the highest version that the coordinator knows of, including reports from the machine or agent
 * @param shown - the coordinator's list; undefined if it has none
 * @param seen - the newest list that this client had seen before the request
 */
export function findStaleReason(
  latest: number,
  shown: ShownList | undefined,
  seen: SeenList | undefined,
): StaleReason | undefined {
  if (isOlder(shown, seen)) return 'older'
  if (shown === undefined) return undefined
  if (shown.version < latest) return 'behind'
  return shown.isSignerKnown ? undefined : 'unknown-signer'
}

function isOlder(shown: SeenList | undefined, seen: SeenList | undefined): boolean {
  if (seen === undefined) return false
  if (shown === undefined || shown.version < seen.version) return true
  return shown.version === seen.version && shown.digest !== seen.digest
}

/**
 * The version for the next list. It must exceed every version seen, because machines and agents accept only higher
 * ones.
 */
export function versionAfter(latest: number, seen: SeenList | undefined): number {
  return Math.max(latest, seen?.version ?? 0) + 1
}

/** Merges the lists seen by two tabs or commands of one client, keeping the newer of each. */
export function mergeSeen(one: SeenLists = {}, other: SeenLists = {}): SeenLists {
  const merged = new Map(Object.entries(one))
  for (const [id, list] of Object.entries(other)) {
    const known = merged.get(id)
    if (known !== undefined && !isNewer(list, known)) continue
    // Reinsert at the end, as the most recently changed.
    merged.delete(id)
    merged.set(id, list)
  }
  return Object.fromEntries([...merged].slice(-MAX_SEEN))
}

/** A total order on lists, so that merging is commutative. */
function isNewer(one: SeenList, other: SeenList): boolean {
  return one.version > other.version || (one.version === other.version && one.digest > other.digest)
}
