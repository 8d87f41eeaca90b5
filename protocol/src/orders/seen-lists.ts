import { sha256 } from '@noble/hashes/sha2.js'
import { utf8ToBytes } from '@noble/hashes/utils.js'
import { type Static, Type } from 'typebox'
import { encodeBase64url } from '../encoding/bytes.ts'

/*
 * The coordinator hands out the signed lists of who may use a machine or cloud. One that lies, or was restored from a backup, can
 * show an old list, on which somebody stands who was removed since. So each client remembers the newest one that it has seen.
 */

/** Enough to recognize a signed list: two may have one version, when the coordinator was restored in between. */
export const SeenList = Type.Object({
  version: Type.Integer({ minimum: 1 }),
  /** SHA-256 of the statement, base64url. */
  digest: Type.String(),
})
export type SeenList = Static<typeof SeenList>

/** By id of the machine or cloud, the newest list that a client has seen. */
export const SeenLists = Type.Record(Type.String(), SeenList)
export type SeenLists = Static<typeof SeenLists>

/** A record of more would not fit into the storage of a browser; those that changed last stay. */
const MAX_SEEN = 2000

/**
 * Why a list counts no longer until its owner has signed it again.
 *
 * `older` this client has seen a newer one · `behind` the machine, or the agent of the cloud, has a newer one · `unknown-signer` the
 * client that has signed it was removed since
 */
export type ListDoubt = 'older' | 'behind' | 'unknown-signer'

/** A list of the account, as the coordinator shows it. */
export interface ShownList extends SeenList {
  /** Whether one of the clients has signed it that the account has now. */
  readonly isSignerKnown: boolean
}

/** Describes a signed list, to recognize it later. */
export function seenListOf(version: number, statement: string): SeenList {
  return { version, digest: encodeBase64url(sha256(utf8ToBytes(statement))) }
}

/**
 * Decides whether a list counts.
 *
 * @param latest - the highest version of which the coordinator knows, also by what the machine or agent says
 * @param shown - undefined when there is none
 * @param seen - the newest that this client had seen before it asked
 */
export function doubtAbout(
  latest: number,
  shown: ShownList | undefined,
  seen: SeenList | undefined,
): ListDoubt | undefined {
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

/** Version of the next list. Machines and agents take only a higher one than they have, and may have any that was seen. */
export function versionAfter(latest: number, seen: SeenList | undefined): number {
  return Math.max(latest, seen?.version ?? 0) + 1
}

/** Brings together what two pages or commands of one client have seen: of each list the newest. */
export function mergeSeen(one: SeenLists = {}, other: SeenLists = {}): SeenLists {
  const merged = new Map(Object.entries(one))
  for (const [id, list] of Object.entries(other)) {
    const known = merged.get(id)
    if (known !== undefined && !isNewer(list, known)) continue
    // At the end, as the one that changed last.
    merged.delete(id)
    merged.set(id, list)
  }
  return Object.fromEntries([...merged].slice(-MAX_SEEN))
}

/** An order of all lists, so that it does not matter which of two is merged into which. */
function isNewer(one: SeenList, other: SeenList): boolean {
  return one.version > other.version || (one.version === other.version && one.digest > other.digest)
}
