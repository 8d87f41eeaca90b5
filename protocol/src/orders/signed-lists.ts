import type { CloudAccess } from '../wire/cloud-access.ts'
import type { AccessChange, MachineAccess } from '../wire/machine-access.ts'
import type { OwnerClient } from './client.ts'
import { knowsClient } from './keyring.ts'
import { doubtAbout, type ListDoubt, type SeenList, seenListOf, versionAfter } from './seen-lists.ts'
import type { Statement } from './statement.ts'

type AccessList = MachineAccess | CloudAccess
/** What its owner decides; the rest follows from the place of the list. */
type ListDraft = Omit<MachineAccess, 'accountId' | 'version'> | Omit<CloudAccess, 'accountId' | 'version'>

/** A signed list as the coordinator hands it out. */
interface StoredList {
  readonly version: number
  readonly statement?: string
}

/** Where a list stands, for the one that takes its place. */
export interface ListPlace {
  /** Machine or cloud. */
  readonly id: string
  readonly doubt: ListDoubt | undefined
  /** Version of the next list. */
  readonly next: number
  /** Version on which that is based, as far as the coordinator knows. */
  readonly after: number
}

/**
 * Compares a list with what this client remembers, and remembers a newer one.
 *
 * @param seen - `client.seenList` from before the coordinator was asked: what was seen by then has to be in its answer. Meanwhile
 *   another page of this browser may have signed the next list
 * @param own - what the statement says, if it is a list of this account
 */
export async function placeList(
  client: OwnerClient,
  id: string,
  seen: SeenList | undefined,
  { version, statement = '' }: StoredList,
  own: Statement<AccessList> | undefined,
): Promise<ListPlace> {
  const list = own && seenListOf(own.value.version, statement)
  const doubt = doubtAbout(version, list && { ...list, isSignerKnown: isBelievable(client, own) }, seen)
  // Anybody can sign a list with a high version.
  const isNews =
    own !== undefined && knowsClient(client.keyring(), own.by) && doubt !== 'older' && list?.digest !== seen?.digest
  if (list !== undefined && isNews) await client.rememberList(id, list)
  return { id, doubt, next: versionAfter(version, seen), after: version }
}

/**
 * Whether a client of the account may have signed a list. One that the others have not let in yet cannot tell: it shows what the
 * coordinator says, and signs nothing.
 */
export function isBelievable(client: OwnerClient, { by }: Pick<Statement<AccessList>, 'by'>): boolean {
  const keyring = client.keyring()
  return keyring.version === 0 || knowsClient(keyring, by)
}

/**
 * Signs a list for its place, and hands it to the coordinator.
 *
 * @throws {OrderError} unknown-client
 * @throws {ApiError} keyring-changed - another client has changed the list at the same time
 */
export async function signList(
  client: OwnerClient,
  { id, next, after }: ListPlace,
  draft: ListDraft,
  send: (change: AccessChange) => Promise<void>,
): Promise<void> {
  const statement = client.signAccess({ ...draft, accountId: client.accountId, version: next })
  await send({ version: next, statement, ...(next === after + 1 ? {} : { after }) })
  await client.rememberList(id, seenListOf(next, statement))
}
