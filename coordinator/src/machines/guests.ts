import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import {
  type AccessChange,
  MAX_GUESTS,
  MachineAccess,
  type StoredAccess,
} from '@muster/protocol/wire/machine-access.ts'
import { includesRight, isProvenGroup, RIGHTS } from '@muster/protocol/wire/sharing.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import { latestKeyring, readSigned } from '../orders/keyring.ts'
import { requireNext } from '../orders/next-version.ts'
import type { Parts } from '../parts.ts'
import { accountsOf, nameAudiences } from '../sharing/audience.ts'
import { requireStorage } from '../storage-quota.ts'
import type { StoredMachine } from '../store/machines.ts'
import { GROUP_PROOF_MS } from '../store/provider-groups.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { machineTopic } from '../topics.ts'

type SeenMachine = Pick<StoredMachine, 'id' | 'accessSeen'>

/** After a restore from a backup, the machine may have a later version than the store. */
function latestOf({ accessSeen }: SeenMachine, list: MachineAccess | undefined): number {
  return Math.max(list?.version ?? 0, accessSeen)
}

/** Who may use a machine here, with the clients that each of them has now, and whom the machine was told to obey. */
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
  // Always the same ones, guests first: whoever is not among them loses her keys with the next list.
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
 * By machine, people who may use it with clients that it does not obey yet, but for those who were declined; machines without such
 * people are left out.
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
  /** With whom the machine is shared: the person herself, or a group. */
  readonly names: string[]
  readonly isHeir: boolean
  readonly isDeclined: boolean
}

/**
 * Accounts that may use a machine of somebody else. Of the group of an identity provider, which may have thousands, those count who have
 * asked to be let in, and for as long those who were declined.
 *
 * @param guests - accounts that the machine obeys already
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
  const asking = requests.flatMap(({ accountId, declinedAt }) => ((declinedAt ?? now) >= since ? [accountId] : []))
  const users = new Map<string, UserRight>()
  for (const { audience, right } of shares) {
    const name = names.get(audience)
    if (name === undefined) continue
    const accounts = isProvenGroup(audience)
      ? await read.groups.provenIn([audience], since, [...guests, ...asking])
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
 * Tells a machine whom to obey beside its owner. It believes only what a client of the owner has signed; anything else would be
 * in the way of later versions, so it is refused here.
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
  // Repeated, since the answer was lost.
  if (stored?.statement === statement) return
  requireNext(latestOf(machine, stored?.list), change)
  const { by, value } = readSigned('machine-access', MachineAccess, statement)
  const isMeant = value.machineId === machineId && value.accountId === ownerId && value.version === version
  if (!isMeant || !knowsClient(await latestKeyring(tx, ownerId), by)) throw new ApiError('wrong-statement')
  // A shorter list always finds room: it takes access away.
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
 * Notes that somebody who may use a machine wants to be let in. Its owner sees that for as long as groups of identity providers count,
 * or until he says no.
 *
 * @throws {ApiError} too-many - more wait than the owner sees; slow-down - the owner was asked again and again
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
    const reason = 'You have asked the owner of this machine several times today.'
    const bucket = { name: `access-request:${id}:${accountId}`, limit: parts.limits.accessRequestsPerGuest, reason }
    await parts.rateLimits.check(tx, [bucket])
    await parts.rateLimits.count(tx, [bucket])
  }
  await tx.machineAccess.request(id, accountId, at)
  if (isWaiting) return
  await tx.events.append({ accountId: ownerId, at, type: 'machine-keys', subject: id, actor: accountId })
}

/**
 * Says no to somebody who waits to be let in: the owner is reminded no more, and she sees it. Clients that the machine obeys already
 * stay, and she may ask again.
 *
 * @throws {ApiError} not-found - she may not use the machine, or has not asked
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
