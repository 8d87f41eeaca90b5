import { decodeBase64url } from '../encoding/bytes.ts'
import type { Client } from '../wire/keyring.ts'
import { type Guest, MachineAccess, type MachineUser } from '../wire/machine-access.ts'
import { isProvenGroup } from '../wire/sharing.ts'
import type { OwnerClient } from './client.ts'
import { OrderError } from './order-error.ts'
import type { ListDoubt } from './seen-lists.ts'
import { isBelievable, type ListPlace, placeList, signList } from './signed-lists.ts'
import { readStatement, type Statement } from './statement.ts'

/** Somebody who may use a machine at the coordinator, and which of her clients the machine obeys. */
export interface UserAccess extends MachineUser {
  readonly admitted: readonly Client[]
  /** New ones: the owner has to let them in. */
  readonly waiting: readonly Client[]
}

/** Who may apply contexts to a machine, by right and by key. */
export interface GuestList {
  readonly users: readonly UserAccess[]
  readonly guests: readonly Guest[]
  /** Those of them who may not use the machine any more: by having left a group, for example. */
  readonly former: readonly Guest[]
  /** Account to which the machine is offered. */
  readonly heir: string | undefined
  /** Why the list is not the one that the machine has. Then it lets nobody in, and its owner has to sign it again. */
  readonly doubt: Exclude<ListDoubt, 'unknown-signer'> | undefined
  /** People on a list in doubt who may still use the machine. */
  readonly void: readonly Guest[]
  readonly place: ListPlace
}

/** Reads who may apply contexts to a machine of the account. A list that no known client has signed counts for nothing. */
export async function readGuests(client: OwnerClient, machineId: string, signal?: AbortSignal): Promise<GuestList> {
  const seen = await client.seenList(machineId)
  const stored = await client.api.machines.access(machineId, { signal })
  const own = stored.statement === undefined ? undefined : ownList(client, machineId, stored.statement)
  const place = await placeList(client, machineId, seen, stored, own)
  const isBelieved = own !== undefined && isBelievable(client, own)
  const { guests: listed, heir } = isBelieved ? own.value : NOBODY
  const isUser = ({ accountId }: Guest) => stored.users.some((user) => user.accountId === accountId)
  // With an unknown signer the machine sees nobody on the list either, and each one is let in anew.
  if (place.doubt !== undefined && place.doubt !== 'unknown-signer') {
    const users = stored.users.map((user) => withKeys(user, []))
    return { users, guests: [], former: [], heir: undefined, doubt: place.doubt, void: listed.filter(isUser), place }
  }
  const users = stored.users.map((user) => withKeys(user, listed))
  const former = listed.filter((guest) => !isUser(guest))
  return { users, guests: listed, former, heir, doubt: undefined, void: [], place }
}

const NOBODY: Pick<MachineAccess, 'guests' | 'heir'> = { guests: [] }

function ownList(client: OwnerClient, machineId: string, text: string): Statement<MachineAccess> | undefined {
  const statement = readStatement('machine-access', MachineAccess, decodeBase64url(text))
  const { value } = statement
  return value.machineId === machineId && value.accountId === client.accountId ? statement : undefined
}

function withKeys(user: MachineUser, guests: readonly Guest[]): UserAccess {
  const known = guests.find(({ accountId }) => accountId === user.accountId)
  const isAdmitted = ({ signing }: Client) => known?.clients.some((one) => one.signing === signing) === true
  const [admitted, waiting] = [user.clients.filter(isAdmitted), user.clients.filter((one) => !isAdmitted(one))]
  return { ...user, admitted, waiting }
}

/**
 * Picks those who are let in as soon as a machine is shared: with a person, or with a group that people make here. Of the group of an
 * identity provider, each one asks and is let in alone.
 */
export function letInBy(name: string | undefined): (user: MachineUser) => boolean {
  return ({ through }) => name !== undefined && !isProvenGroup(name) && through.includes(name)
}

/**
 * Lets all present clients of some people apply contexts to a machine. Keys of people who have lost their right, and of clients
 * that they have removed, go from the list.
 *
 * @param isWanted - whose new clients are let in; whoever of them may take the machine over gets the offer signed, too
 * @returns the clients that are new on the list
 * @throws {OrderError} unknown-client - the machines of the account do not obey this one yet · refused - the list is in doubt
 * @throws {ApiError} keyring-changed - another client has changed the list at the same time
 */
export async function admitGuests(
  client: OwnerClient,
  machineId: string,
  isWanted: (user: MachineUser) => boolean,
  signal?: AbortSignal,
): Promise<readonly UserAccess[]> {
  const before = await readGuests(client, machineId, signal)
  if (before.doubt !== undefined) {
    // Whoever has lost the right goes from the list when it is signed again.
    if (!before.users.some(isWanted)) return []
    throw new OrderError('refused', 'The list of who may apply contexts to this machine has to be signed again first', {
      hint: 'Look through it on the page of the machine and sign it there, or with "muster machine admit MACHINE --renew".',
    })
  }
  const next = guestsAfter(before, isWanted)
  if (JSON.stringify(next) !== JSON.stringify({ guests: before.guests, heir: before.heir })) {
    await signGuests(client, before.place, next, signal)
  }
  return before.users.filter((user) => isWanted(user) && user.waiting.length > 0)
}

/**
 * Signs a list in doubt again.
 *
 * @param isMeant - who of those on it may go on
 * @throws as `admitGuests`
 */
export async function renewGuests(
  client: OwnerClient,
  machineId: string,
  isMeant: (guest: Guest) => boolean,
  signal?: AbortSignal,
): Promise<void> {
  const before = await readGuests(client, machineId, signal)
  const guests = [...before.guests, ...before.void].filter(isMeant)
  await signGuests(
    client,
    before.place,
    guestsAfter({ ...before, guests }, () => false),
    signal,
  )
}

/**
 * Takes a machine over that its owner offers.
 *
 * @throws {OrderError} unknown-machine - the offer is not signed yet · unknown-client
 */
export async function takeMachineOver(client: OwnerClient, machineId: string, signal?: AbortSignal): Promise<void> {
  await client.takeOver(machineId, signal)
  // It was hers before, and begins without a list: to her other clients that would look like an older one.
  if ((await client.seenList(machineId)) !== undefined) await renewGuests(client, machineId, () => false, signal)
}

type Guests = Pick<GuestList, 'guests' | 'heir'>

function guestsAfter(
  { users, guests: before, heir: heirBefore }: Guests & Pick<GuestList, 'users'>,
  isWanted: (user: MachineUser) => boolean,
): Guests {
  const guests = users.flatMap((user): readonly Guest[] => {
    const known = before.find(({ accountId }) => accountId === user.accountId)?.clients ?? []
    // As they were signed: the coordinator names the others.
    const kept = known.filter(({ signing }) => user.clients.some((one) => one.signing === signing))
    const added = isWanted(user) ? user.waiting.map(({ signing, sealing }) => ({ signing, sealing })) : []
    const { accountId, login } = user
    return kept.length + added.length === 0 ? [] : [{ accountId, login, clients: [...kept, ...added] }]
  })
  const heirs = users.filter((user) => user.isHeir && guests.some(({ accountId }) => accountId === user.accountId))
  const heir = (heirs.find(isWanted) ?? heirs.find(({ accountId }) => accountId === heirBefore))?.accountId
  return { guests, heir }
}

async function signGuests(
  client: OwnerClient,
  place: ListPlace,
  { guests, heir }: Guests,
  signal: AbortSignal | undefined,
): Promise<void> {
  const list = { machineId: place.id, guests: [...guests], ...(heir === undefined ? {} : { heir }) }
  await signList(client, place, list, (change) => client.api.machines.setAccess(place.id, change, { signal }))
}
