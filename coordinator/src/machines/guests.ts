import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { includesRight, isProvenGroup, RIGHTS } from '@muster/protocol/wire/accounts/sharing.ts'
import {
  type AccessChange,
  MAX_GUESTS,
  MachineAccess,
  type StoredAccess,
} from '@muster/protocol/wire/machines/machine-access.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import { latestKeyring, readSigned } from '../orders/keyring.ts'
import { requireNext } from '../orders/next-version.ts'
import type { Parts } from '../parts.ts'
import { accountsOf, nameAudiences } from '../sharing/audience.ts'
import { requireStorage } from '../storage-quota.ts'
import { GROUP_PROOF_MS } from '../store/accounts/provider-groups.ts'
import type { StoredMachine } from '../store/machines/machines.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { machineTopic } from '../topics.ts'

type SeenMachine = Pick<StoredMachine, 'id' | 'accessSeen'>

/** After a restore from backup, the machine may have a newer version than the store. */
function latestOf({ accessSeen }: SeenMachine, list: MachineAccess | undefined): number {
  return Math.max(list?.version ?? 0, accessSeen)
}

/** Returns the users who can use a machine, with their current clients, and the machine's signed access list. */
export async function readAccess(read: Repositories, machine: SeenMachine, now: number): Promise<StoredAccess> {
  const stored = await read.machineAccess.of(machine.id)
  const users = await readUsers(read, machine.id, stored?.list, now)
  return { version: latestOf(machine, stored?.list), ...(stored && { statement: stored.statement }), users }
}

async function readUsers(
  read: Repositories,
  id: string,
  list: MachineAccess | undefined,
  now: number,
): Promise<StoredAccess['users']> {
  const guests = new Set(list?.guests.map(({ accountId }) => accountId))
  const through = await usersOf(read, id, [...guests], now)
  // Use a stable order with existing guests first: anyone who is cut off loses access with the next list.
  const rank = (accountId: string) => {
    if (guests.has(accountId)) return `0 ${accountId}`
    return `${through.get(accountId)?.isDeclined === true ? 2 : 1} ${accountId}`
  }
  const ids = [...through.keys()].toSorted((one, other) => (rank(one) < rank(other) ? -1 : 1))
  const logins = await read.accounts.loginsOf(ids.slice(0, MAX_GUESTS))
  const users = []
  for (const [accountId, login] of logins) {
    const clients = (await latestKeyring(read, accountId))?.clients ?? []
    const { names, isHeir, isDeclined } = through.get(accountId) ?? { names: [], isHeir: false, isDeclined: false }
    users.push({ accountId, login, through: names, isHeir, ...(isDeclined ? { isDeclined } : {}), clients })
  }
  return users.toSorted((one, other) => one.login.localeCompare(other.login))
}

/**
 * Returns, by machine, the logins of users who have access but whose clients are not on its signed list yet. Declined
 * users and machines with no such users are omitted.
 */
export async function readWaiting(
  read: Repositories,
  machineIds: readonly string[],
  now: number,
): Promise<ReadonlyMap<string, string[]>> {
  const used = await read.shares.allowing(
    machineIds,
    RIGHTS.filter((right) => includesRight(right, 'use')),
  )
  const lists = await read.machineAccess.ofAll(used)
  const waiting = new Map<string, string[]>()
  for (const id of used) {
    const list = lists.get(id)
    const admitted = new Set(list?.guests.flatMap(({ clients }) => clients.map(({ signing }) => signing)))
    const users = await readUsers(read, id, list, now)
    const logins = users.flatMap(({ login, clients, isDeclined = false }) =>
      !isDeclined && clients.some(({ signing }) => !admitted.has(signing)) ? [login] : [],
    )
    if (logins.length > 0) waiting.set(id, logins)
  }
  return waiting
}

interface UserRight {
  /** The shares that grant the access: the user's own name, or group names. */
  readonly names: string[]
  readonly isHeir: boolean
  readonly isDeclined: boolean
}

/**
 * Returns the accounts that a machine is shared with for use. An identity provider's group can have thousands of
 * members, so only those who requested access or were recently declined are included.
 *
 * @param guests - accounts that are already on the machine's signed list
 */
async function usersOf(
  read: Repositories,
  machineId: string,
  guests: readonly string[],
  now: number,
): Promise<ReadonlyMap<string, UserRight>> {
  const shares = (await read.shares.of(machineId)).filter(({ right }) => includesRight(right, 'use'))
  const names = await nameAudiences(
    read,
    shares.map(({ audience }) => audience),
  )
  const since = now - GROUP_PROOF_MS
  const requests = await read.machineAccess.requests(machineId, since, MAX_GUESTS)
  const declined = new Set(requests.flatMap(({ accountId, declinedAt }) => (declinedAt === null ? [] : [accountId])))
  const requesting = requests.flatMap(({ accountId, declinedAt }) => ((declinedAt ?? now) >= since ? [accountId] : []))
  const users = new Map<string, UserRight>()
  for (const { audience, right } of shares) {
    const name = names.get(audience)
    if (name === undefined) continue
    const accounts = isProvenGroup(audience)
      ? await read.groups.provenIn([audience], since, [...guests, ...requesting])
      : await accountsOf(read, [audience], now)
    for (const accountId of accounts) {
      const before = users.get(accountId)
      const isHeir = right === 'own' || before?.isHeir === true
      users.set(accountId, { names: [...(before?.names ?? []), name], isHeir, isDeclined: declined.has(accountId) })
    }
  }
  return users
}

/**
 * Stores a new list of guests for a machine. The machine accepts only lists signed by one of the owner's clients. Any
 * other list would block later versions, so it is rejected here.
 *
 * @throws {ApiError} keyring-changed, wrong-statement, quota-exceeded
 */
export async function changeAccess(
  parts: Parts,
  tx: Transaction,
  machine: StoredMachine,
  change: AccessChange,
): Promise<void> {
  const { version, statement } = change
  const { id: machineId, ownerId } = machine
  const stored = await tx.machineAccess.of(machineId)
  // A retry after a lost response.
  if (stored?.statement === statement) return
  requireNext(latestOf(machine, stored?.list), change)
  const { by, value } = readSigned('machine-access', MachineAccess, statement)
  const isMeant = value.machineId === machineId && value.accountId === ownerId && value.version === version
  if (!isMeant || !knowsClient(await latestKeyring(tx, ownerId), by)) throw new ApiError('wrong-statement')
  // A shorter list revokes access, so it is exempt from the quota.
  const added = statement.length - (stored?.statement.length ?? 0)
  if (added > 0) await requireStorage(parts, tx, ownerId, 2 * added)
  await tx.machineAccess.set({ statement, list: value })
  const known = new Set(stored?.list.guests.flatMap(({ clients }) => clients.map(({ signing }) => signing)))
  const letIn = value.guests.filter(({ clients }) => clients.some(({ signing }) => !known.has(signing)))
  await tx.machineAccess.endRequests(
    machineId,
    letIn.map(({ accountId }) => accountId),
  )
  tx.notify(machineTopic(machineId))
  const at = parts.clock.now()
  const guests = value.guests.map(({ accountId }) => accountId)
  const users = await usersOf(tx, machineId, guests, at)
  await tx.events.appendFor([ownerId, ...users.keys()], {
    at,
    type: 'machine-keys',
    subject: machineId,
    actor: ownerId,
  })
}

/**
 * Records an access request from a user with whom the machine is shared. The owner sees it until declining it, or for
 * `GROUP_PROOF_MS`.
 *
 * @throws {ApiError} too-many - too many requests are pending; slow-down - this user has requested access too often
 */
export async function requestAccess(
  parts: Parts,
  tx: Transaction,
  { id, ownerId }: StoredMachine,
  accountId: string,
): Promise<void> {
  if (accountId === ownerId) return
  const at = parts.clock.now()
  const requests = await tx.machineAccess.requests(id, at - GROUP_PROOF_MS, MAX_GUESTS)
  const waiting = requests.filter(({ declinedAt }) => declinedAt === null)
  const isWaiting = waiting.some((request) => request.accountId === accountId)
  if (!isWaiting) {
    if (waiting.length >= MAX_GUESTS) throw new ApiError('too-many')
    const reason = 'You have already requested access to this machine several times today.'
    const bucket = { name: `access-request:${id}:${accountId}`, limit: parts.limits.accessRequestsPerGuest, reason }
    await parts.rateLimits.check(tx, [bucket])
    await parts.rateLimits.count(tx, [bucket])
  }
  await tx.machineAccess.request(id, accountId, at)
  if (isWaiting) return
  await tx.events.append({ accountId: ownerId, at, type: 'machine-keys', subject: id, actor: accountId })
}

/**
 * Declines an access request. The owner is no longer reminded, and the user sees the result and can request again.
 * Clients already on the signed list stay.
 *
 * @throws {ApiError} not-found - the user has no access or has not requested it
 */
export async function declineAccess(
  parts: Parts,
  tx: Transaction,
  { id, ownerId }: StoredMachine,
  accountId: string,
): Promise<void> {
  const at = parts.clock.now()
  const guests = (await tx.machineAccess.of(id))?.list.guests ?? []
  const users = await usersOf(
    tx,
    id,
    guests.map((guest) => guest.accountId),
    at,
  )
  const user = users.get(accountId)
  if (user === undefined) throw notFound()
  if (user.isDeclined) return
  await tx.machineAccess.decline(id, accountId, at)
  await tx.events.appendFor([ownerId, accountId], { at, type: 'machine-keys', subject: id, actor: ownerId })
}
