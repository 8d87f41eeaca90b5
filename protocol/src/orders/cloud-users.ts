import { decodeBase64url } from '../encoding/bytes.ts'
import { CloudAccess, type DeclinedCloud, type FoundUser, type SignedUser } from '../wire/cloud-access.ts'
import type { Guest } from '../wire/machine-access.ts'
import type { OwnerClient } from './client.ts'
import { OrderError } from './order-error.ts'
import type { ListDoubt } from './seen-lists.ts'
import { type ListPlace, placeList, signList } from './signed-lists.ts'
import { readStatement, type Statement } from './statement.ts'

/** Who may use a cloud, by the list that its owner has signed. */
export interface CloudUsers {
  readonly version: number
  readonly users: readonly SignedUser[]
  /** To whom the cloud is offered. */
  readonly heir: Guest | undefined
  /** Who does not want what the list offers. */
  readonly declined: readonly DeclinedCloud[]
  /** Why the list counts no longer. Then its owner has to look through it, and sign it again. */
  readonly doubt: ListDoubt | undefined
  /** People on a list that counts no longer. */
  readonly void: readonly SignedUser[]
  readonly place: ListPlace
}

/** Reads who may use a cloud of the account. */
export async function readCloudUsers(client: OwnerClient, cloudId: string, signal?: AbortSignal): Promise<CloudUsers> {
  return await readList(client, cloudId, undefined, signal)
}

/**
 * Lets somebody use a cloud, or changes how much.
 *
 * @param limitsFor - gets the present limits of this user, if there are any
 * @throws {ApiError} unknown-person; keyring-changed - another client has changed the list at the same time
 * @throws {OrderError} unknown-client - the agents of the account do not obey this one yet · refused - the list counts no longer
 */
export async function shareCloud(
  client: OwnerClient,
  cloudId: string,
  account: string,
  limitsFor: (present: SignedUser['allowance'] | undefined) => SignedUser['allowance'],
  signal?: AbortSignal,
): Promise<SignedUser> {
  const { found, ...before } = await readList(client, cloudId, account, signal)
  requireCounting(before)
  const known = before.users.find((user) => user.account === account)
  const user = { account, ...(found?.id === undefined ? {} : { id: found.id }), allowance: limitsFor(known?.allowance) }
  const others = before.users.filter((one) => one !== known)
  const users = known === undefined ? [...others, user] : before.users.map((one) => (one === known ? user : one))
  const isDeclined = before.declined.some(({ accountId, right }) => accountId === found?.id && right === 'use')
  // To be offered anew, what somebody has declined has to be taken back once.
  const place = isDeclined ? await signUsers(client, { ...before, users: others }, signal) : before.place
  await signUsers(client, { ...before, place, users }, signal)
  return user
}

/** Takes a cloud back from somebody, an offer too. @returns false when she was not on the list @throws as `shareCloud` */
export async function unshareCloud(
  client: OwnerClient,
  cloudId: string,
  account: string,
  signal?: AbortSignal,
): Promise<boolean> {
  const before = await readCloudUsers(client, cloudId, signal)
  requireCounting(before)
  const users = before.users.filter((user) => user.account !== account)
  const heir = before.heir?.login === account ? undefined : before.heir
  const isThere = heir !== before.heir || users.length < before.users.length
  if (isThere) await signUsers(client, { ...before, users, heir }, signal)
  return isThere
}

/** Takes back the offer to take a cloud over; whoever may use it still does. @throws as `shareCloud` */
export async function takeOfferBack(client: OwnerClient, cloudId: string, signal?: AbortSignal): Promise<void> {
  const before = await readCloudUsers(client, cloudId, signal)
  requireCounting(before)
  if (before.heir !== undefined) await signUsers(client, { ...before, heir: undefined }, signal)
}

/**
 * Signs a list again that counts no longer.
 *
 * @param isMeant - who of those on it may go on
 * @throws as `shareCloud`
 */
export async function renewCloudUsers(
  client: OwnerClient,
  cloudId: string,
  isMeant: (user: SignedUser) => boolean,
  signal?: AbortSignal,
): Promise<void> {
  const before = await readCloudUsers(client, cloudId, signal)
  await signUsers(client, { ...before, users: [...before.users, ...before.void].filter(isMeant) }, signal)
}

/** Offers a cloud to somebody, who becomes its owner as soon as she takes it over. @throws as `shareCloud` */
export async function offerCloud(
  client: OwnerClient,
  cloudId: string,
  login: string,
  signal?: AbortSignal,
): Promise<void> {
  const { found, ...before } = await readList(client, cloudId, login, signal)
  const { id: accountId, clients = [] } = found ?? {}
  if (accountId === undefined || clients.length === 0) {
    throw new OrderError('unknown-client', `${login} has no browser or command line with a key yet`, {
      hint: `Ask ${login} to open the settings in a browser, or to run "muster client list". Groups cannot own anything.`,
    })
  }
  requireCounting(before)
  const isDeclined = before.declined.some((one) => one.accountId === accountId && one.right === 'own')
  const place = isDeclined ? await signUsers(client, { ...before, heir: undefined }, signal) : before.place
  await signUsers(client, { ...before, place, heir: { accountId, login, clients } }, signal)
}

/**
 * Takes a cloud over that its owner offers: from then on its agent believes the clients of this account alone.
 *
 * @throws {OrderError} unknown-client · refused - it is not offered
 * @throws {ApiError} cloud-in-use - the former owner has clusters there; cloud-name-taken, agent-outdated
 */
export async function takeOverCloud(client: OwnerClient, cloudId: string, signal?: AbortSignal): Promise<void> {
  const cloud = await client.api.clouds.get(cloudId, { signal })
  // Repeated, since the answer was lost.
  if (cloud.owner === undefined) return
  if (cloud.offer === undefined) {
    throw new OrderError('refused', `${cloud.owner} does not offer you this cloud`, {
      hint: `Ask ${cloud.owner} to do so: muster cloud share ${cloud.name} YOU --to own`,
    })
  }
  await client.api.clouds.takeOver(cloudId, { statement: client.signTakeOver(cloudId, cloud.offer) }, { signal })
  // It was hers before, and begins without a list: to her other clients that would look like an older one.
  if ((await client.seenList(cloudId)) !== undefined) await renewCloudUsers(client, cloudId, () => false, signal)
}

/** @returns where the new list stands */
async function signUsers(
  client: OwnerClient,
  { place, users, heir }: Pick<CloudUsers, 'place' | 'users' | 'heir'>,
  signal: AbortSignal | undefined,
): Promise<ListPlace> {
  const list = { cloudId: place.id, users: [...users], ...(heir === undefined ? {} : { heir }) }
  await signList(client, place, list, (change) => client.api.clouds.setAccess(place.id, change, { signal }))
  return { ...place, after: place.next, next: place.next + 1 }
}

/**
 * A change of a list that counts no longer would bring somebody back, or remove all others with their limits.
 *
 * @throws {OrderError} refused
 */
function requireCounting({ doubt }: CloudUsers): void {
  if (doubt === undefined) return
  throw new OrderError('refused', 'The list of who may use this cloud has to be signed again first', {
    hint: 'Look through it on the page of the cloud and sign it there, or with "muster cloud share CLOUD --renew"; "muster cloud unshare CLOUD PERSON --renew" leaves somebody out.',
  })
}

/** @param account - whom to look for, too */
async function readList(
  client: OwnerClient,
  cloudId: string,
  account: string | undefined,
  signal: AbortSignal | undefined,
): Promise<CloudUsers & { readonly found: FoundUser | undefined }> {
  const seen = await client.seenList(cloudId)
  const stored = await client.api.clouds.access(cloudId, account, { signal })
  const own = stored.statement === undefined ? undefined : ownList(client, cloudId, stored.statement)
  const place = await placeList(client, cloudId, seen, stored, own)
  const { users = [], heir } = own?.value ?? {}
  const { doubt } = place
  const read = { version: stored.version, declined: stored.declined ?? [], doubt, place, found: stored.found }
  return doubt === undefined ? { ...read, users, heir, void: [] } : { ...read, users: [], heir: undefined, void: users }
}

/** The coordinator could show a list of anybody. */
function ownList(client: OwnerClient, cloudId: string, text: string): Statement<CloudAccess> | undefined {
  const statement = readStatement('cloud-access', CloudAccess, decodeBase64url(text))
  const { value } = statement
  return value.cloudId === cloudId && value.accountId === client.accountId ? statement : undefined
}
