import { decodeBase64url } from '../encoding/bytes.ts'
import { CloudAccess, type DeclinedCloud, type FoundUser, type SignedUser } from '../wire/clusters/cloud-access.ts'
import type { OwnerClient } from './client.ts'
import { OrderError } from './order-error.ts'
import type { StaleReason } from './seen-lists.ts'
import { type ListPosition, locateList, signList } from './signed-lists.ts'
import { readStatement, type Statement } from './statement.ts'

/** A cloud's users according to the owner's signed access list. */
export interface CloudUsers {
  readonly version: number
  readonly users: readonly SignedUser[]
  /** Users who have declined access. */
  readonly declined: readonly DeclinedCloud[]
  /** Set if the list is stale. The owner must then review it and sign it again. */
  readonly staleReason: StaleReason | undefined
  /** The users on a stale list. */
  readonly void: readonly SignedUser[]
  readonly position: ListPosition
}

/** Reads the access list of one of the account's clouds. */
export async function readCloudUsers(client: OwnerClient, cloudId: string, signal?: AbortSignal): Promise<CloudUsers> {
  return await readList(client, cloudId, undefined, signal)
}

/**
 * Grants a user access to a cloud, or changes their limits.
 *
 * @param limitsFor - receives the user's current limits, if any
 * @throws {ApiError} unknown-person; keyring-changed - another client changed the list concurrently
 * @throws {OrderError} unknown-client - this client has not been admitted yet; refused - the list is stale
 */
export async function shareCloud(
  client: OwnerClient,
  cloudId: string,
  account: string,
  limitsFor: (present: SignedUser['allowance'] | undefined) => SignedUser['allowance'],
  signal?: AbortSignal,
): Promise<SignedUser> {
  const { found, ...before } = await readList(client, cloudId, account, signal)
  requireFresh(before)
  const known = before.users.find((user) => user.account === account)
  const grant = { allowance: limitsFor(known?.allowance), since: new Date(client.now()).toISOString() }
  const user = { account, ...(found?.id === undefined ? {} : { id: found.id }), ...grant }
  const others = before.users.filter((one) => one !== known)
  const users = known === undefined ? [...others, user] : before.users.map((one) => (one === known ? user : one))
  const isDeclined = before.declined.some(({ accountId }) => accountId === found?.id)
  // A declined grant must be removed once before it can be granted again.
  const position = isDeclined ? await signUsers(client, { ...before, users: others }, signal) : before.position
  await signUsers(client, { ...before, position, users }, signal)
  return user
}

/**
 * Revokes a user's access to a cloud.
 *
 * @returns false if the user was not on the list
 * @throws as `shareCloud`
 */
export async function unshareCloud(
  client: OwnerClient,
  cloudId: string,
  account: string,
  signal?: AbortSignal,
): Promise<boolean> {
  const before = await readCloudUsers(client, cloudId, signal)
  requireFresh(before)
  const users = before.users.filter((user) => user.account !== account)
  const isThere = users.length < before.users.length
  if (isThere) await signUsers(client, { ...before, users }, signal)
  return isThere
}

/** Signs a stale list again. @param shouldKeep - selects the users who keep access @throws as `shareCloud` */
export async function renewCloudUsers(
  client: OwnerClient,
  cloudId: string,
  shouldKeep: (user: SignedUser) => boolean,
  signal?: AbortSignal,
): Promise<void> {
  const before = await readCloudUsers(client, cloudId, signal)
  await signUsers(client, { ...before, users: [...before.users, ...before.void].filter(shouldKeep) }, signal)
}

/** Signs and uploads a list. @returns the position of the new list */
async function signUsers(
  client: OwnerClient,
  { position, users }: Pick<CloudUsers, 'position' | 'users'>,
  signal: AbortSignal | undefined,
): Promise<ListPosition> {
  const list = { cloudId: position.id, users: [...users] }
  await signList(client, position, list, (change) => client.api.clouds.setAccess(position.id, change, { signal }))
  return { ...position, signer: client.party.keys.signing, after: position.next, next: position.next + 1 }
}

/**
 * Refuses to modify a stale list, which could restore a removed user or drop all the others with their limits.
 *
 * @throws {OrderError} refused
 */
function requireFresh({ staleReason }: CloudUsers): void {
  if (staleReason === undefined) return
  throw new OrderError('refused', "This cloud's access list must be signed again first", {
    hint: 'Review and sign it on the cloud\'s page, or with "muster share cloud CLOUD --renew". To leave someone out, use "muster unshare cloud CLOUD PERSON --renew".',
  })
}

/** @param account - a user or group name to resolve as well */
async function readList(
  client: OwnerClient,
  cloudId: string,
  account: string | undefined,
  signal: AbortSignal | undefined,
): Promise<CloudUsers & { readonly found: FoundUser | undefined }> {
  const seen = await client.seenList(cloudId)
  const stored = await client.api.clouds.access(cloudId, { with: account, signal })
  const own = stored.statement === undefined ? undefined : ownList(client, cloudId, stored.statement)
  const position = await locateList(client, cloudId, seen, stored, own)
  const { users = [] } = own?.value ?? {}
  const { staleReason } = position
  const read = { version: stored.version, declined: stored.declined ?? [], staleReason, position, found: stored.found }
  return staleReason === undefined ? { ...read, users, void: [] } : { ...read, users: [], void: users }
}

/** Verifies that the list belongs to this cloud and account; the coordinator could return anyone's. */
function ownList(client: OwnerClient, cloudId: string, text: string): Statement<CloudAccess> | undefined {
  const statement = readStatement('cloud-access', CloudAccess, decodeBase64url(text))
  const { value } = statement
  return value.cloudId === cloudId && value.accountId === client.accountId ? statement : undefined
}
