import { decodeBase64url } from '../encoding/bytes.ts'
import type { Client } from '../wire/accounts/keyring.ts'
import { isProvenGroup } from '../wire/accounts/sharing.ts'
import { type Guest, MachineAccess, type MachineUser } from '../wire/machines/machine-access.ts'
import type { OwnerClient } from './client.ts'
import { OrderError } from './order-error.ts'
import type { StaleReason } from './seen-lists.ts'
import { isTrustedSigner, type ListPosition, locateList, signList } from './signed-lists.ts'
import { readStatement, type Statement } from './statement.ts'

/** A user with the `use` right on a machine, and which of their clients are admitted. */
export interface UserAccess extends MachineUser {
  readonly admitted: readonly Client[]
  /** New clients that the owner has yet to admit. */
  readonly waiting: readonly Client[]
}

/** Who may apply contexts to a machine, by right at the coordinator and by signed key. */
export interface GuestList {
  readonly users: readonly UserAccess[]
  readonly guests: readonly Guest[]
  /** Guests who have lost the right, for example by leaving a group. */
  readonly former: readonly Guest[]
  /** The account id of the recipient of a pending ownership transfer. */
  readonly heir: string | undefined
  /** Set if the list differs from the machine's. It then admits nobody until the owner signs it again. */
  readonly staleReason: Exclude<StaleReason, 'unknown-signer'> | undefined
  /** Users on a stale list who still have the right to use the machine. */
  readonly void: readonly Guest[]
  readonly position: ListPosition
}

/** Reads the guest list of one of the account's machines. A list that no trusted client has signed is ignored. */
export async function readGuests(client: OwnerClient, machineId: string, signal?: AbortSignal): Promise<GuestList> {
  const seen = await client.seenList(machineId)
  const stored = await client.api.machines.access(machineId, { signal })
  const own = stored.statement === undefined ? undefined : ownList(client, machineId, stored.statement)
  const position = await locateList(client, machineId, seen, stored, own)
  const isTrusted = own !== undefined && isTrustedSigner(client, own)
  const { guests: listed, heir } = isTrusted ? own.value : NOBODY
  const isUser = ({ accountId }: Guest) => stored.users.some((user) => user.accountId === accountId)
  // With an unknown signer, the machine ignores the list too, so each guest is simply admitted again.
  if (position.staleReason !== undefined && position.staleReason !== 'unknown-signer') {
    const users = stored.users.map((user) => withKeys(user, []))
    return {
      users,
      guests: [],
      former: [],
      heir: undefined,
      staleReason: position.staleReason,
      void: listed.filter(isUser),
      position,
    }
  }
  const users = stored.users.map((user) => withKeys(user, listed))
  const former = listed.filter((guest) => !isUser(guest))
  return { users, guests: listed, former, heir, staleReason: undefined, void: [], position }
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
 * Selects the users to admit automatically when a machine is shared with a user or a local group. Members of an
 * identity provider's group must request access individually.
 */
export function admittedByShare(name: string | undefined): (user: MachineUser) => boolean {
  return ({ through }) => name !== undefined && !isProvenGroup(name) && through.includes(name)
}

/**
 * Admits all current clients of the selected users. Also drops the keys of users who lost their right, and of clients
 * that were removed.
 *
 * @param isSelected - selects the users to admit; a pending ownership transfer to one of them is signed too
 * @returns the users with newly admitted clients
 * @throws {OrderError} unknown-client - this client has not been admitted yet; refused - the list is stale
 * @throws {ApiError} keyring-changed - another client changed the list concurrently
 */
export async function admitGuests(
  client: OwnerClient,
  machineId: string,
  isSelected: (user: MachineUser) => boolean,
  signal?: AbortSignal,
): Promise<readonly UserAccess[]> {
  const before = await readGuests(client, machineId, signal)
  if (before.staleReason !== undefined) {
    // Nobody to admit. Users who lost their right are dropped when the list is next signed.
    if (!before.users.some(isSelected)) return []
    throw new OrderError('refused', "This machine's access list must be signed again first", {
      hint: 'Review and sign it on the machine\'s page, or with "muster machine admit MACHINE --renew".',
    })
  }
  const next = guestsAfter(before, isSelected)
  if (JSON.stringify(next) !== JSON.stringify({ guests: before.guests, heir: before.heir })) {
    await signGuests(client, before.position, next, signal)
  }
  return before.users.filter((user) => isSelected(user) && user.waiting.length > 0)
}

/** Signs a stale list again. @param shouldKeep - selects the guests who keep access @throws as `admitGuests` */
export async function renewGuests(
  client: OwnerClient,
  machineId: string,
  shouldKeep: (guest: Guest) => boolean,
  signal?: AbortSignal,
): Promise<void> {
  const before = await readGuests(client, machineId, signal)
  const guests = [...before.guests, ...before.void].filter(shouldKeep)
  await signGuests(
    client,
    before.position,
    guestsAfter({ ...before, guests }, () => false),
    signal,
  )
}

/**
 * Accepts a machine's ownership transfer.
 *
 * @throws {OrderError} unknown-machine - the transfer is not signed yet; unknown-client
 */
export async function takeMachineOver(client: OwnerClient, machineId: string, signal?: AbortSignal): Promise<void> {
  await client.takeOver(machineId, signal)
  // If this account owned the machine before, sign an empty list. Otherwise its other clients would take the missing
  // list for a rollback.
  if ((await client.seenList(machineId)) !== undefined) await renewGuests(client, machineId, () => false, signal)
}

type Guests = Pick<GuestList, 'guests' | 'heir'>

function guestsAfter(
  { users, guests: before, heir: heirBefore }: Guests & Pick<GuestList, 'users'>,
  isSelected: (user: MachineUser) => boolean,
): Guests {
  const guests = users.flatMap((user): readonly Guest[] => {
    const known = before.find(({ accountId }) => accountId === user.accountId)?.clients ?? []
    // Keep the keys exactly as they were signed. The others come from the coordinator and are unverified.
    const kept = known.filter(({ signing }) => user.clients.some((one) => one.signing === signing))
    const added = isSelected(user) ? user.waiting.map(({ signing, sealing }) => ({ signing, sealing })) : []
    const { accountId, login } = user
    return kept.length + added.length === 0 ? [] : [{ accountId, login, clients: [...kept, ...added] }]
  })
  const heirs = users.filter((user) => user.isHeir && guests.some(({ accountId }) => accountId === user.accountId))
  const heir = (heirs.find(isSelected) ?? heirs.find(({ accountId }) => accountId === heirBefore))?.accountId
  return { guests, heir }
}

async function signGuests(
  client: OwnerClient,
  position: ListPosition,
  { guests, heir }: Guests,
  signal: AbortSignal | undefined,
): Promise<void> {
  const list = { machineId: position.id, guests: [...guests], ...(heir === undefined ? {} : { heir }) }
  await signList(client, position, list, (change) => client.api.machines.setAccess(position.id, change, { signal }))
}
