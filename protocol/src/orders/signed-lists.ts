import type { AccessChange, CloudAccess } from '../wire/clusters/cloud-access.ts'
import type { OwnerClient } from './client.ts'
import { knowsClient } from './keyring.ts'
import { findStaleReason, type SeenList, type StaleReason, seenListOf, versionAfter } from './seen-lists.ts'
import type { Statement } from './statement.ts'

/** The fields that the owner chooses. The account and version are filled in when signing. */
export type ListDraft = Omit<CloudAccess, 'accountId' | 'version'>

/** A signed list as returned by the coordinator. */
interface StoredList {
  readonly version: number
  readonly statement?: string
}

/** The version information needed to replace a list. */
export interface ListPosition {
  /** Id of the cloud. */
  readonly id: string
  readonly staleReason: StaleReason | undefined
  /** Signing key of the client that signed the coordinator's list; undefined if there is no list. */
  readonly signer: string | undefined
  /** Version of the next list. */
  readonly next: number
  /** The version that the next list is based on, as known to the coordinator. */
  readonly after: number
}

/**
 * Compares a list with the one this client remembers, and stores it if it is newer.
 *
 * @param seen - `client.seenList` from before the request to the coordinator; another tab may have signed a newer list
 * since
 * @param own - the parsed statement, if the list belongs to this account
 */
export async function locateList(
  client: OwnerClient,
  id: string,
  seen: SeenList | undefined,
  { version, statement = '' }: StoredList,
  own: Statement<CloudAccess> | undefined,
): Promise<ListPosition> {
  const list = own && seenListOf(own.value.version, statement)
  const staleReason = findStaleReason(version, list && { ...list, isSignerKnown: isTrustedSigner(client, own) }, seen)
  // Store only lists from trusted signers: anyone can sign a list with a high version.
  const isNew =
    own !== undefined &&
    knowsClient(client.keyring(), own.by) &&
    staleReason !== 'older' &&
    list?.digest !== seen?.digest
  if (list !== undefined && isNew) await client.rememberList(id, list)
  return { id, staleReason, signer: own?.by, next: versionAfter(version, seen), after: version }
}

/**
 * Whether one of the account's clients may have signed a list. A client that has not been admitted yet cannot verify
 * this, so it displays the coordinator's list and signs nothing.
 */
export function isTrustedSigner(client: OwnerClient, { by }: Pick<Statement<CloudAccess>, 'by'>): boolean {
  const keyring = client.keyring()
  return keyring.version === 0 || knowsClient(keyring, by)
}

/**
 * Signs the next version of a list and uploads it.
 *
 * @throws {OrderError} unknown-client
 * @throws {ApiError} keyring-changed - another client changed the list concurrently
 */
export async function signList(
  client: OwnerClient,
  { id, next, after }: ListPosition,
  draft: ListDraft,
  send: (change: AccessChange) => Promise<void>,
): Promise<void> {
  const statement = client.signAccess({ ...draft, accountId: client.accountId, version: next })
  await send({ version: next, statement, ...(next === after + 1 ? {} : { after }) })
  await client.rememberList(id, seenListOf(next, statement))
}
