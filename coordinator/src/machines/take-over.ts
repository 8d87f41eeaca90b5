import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { isAcceptedBy } from '@muster/protocol/orders/take-over.ts'
import { MachineKeys } from '@muster/protocol/wire/keyring.ts'
import { MachineAccess, type NewMachineOwner, TakeOver } from '@muster/protocol/wire/machine-access.ts'
import { ApiError } from '../http/api-error.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import { ANSWERS_KEPT_MS } from '../orders/delivery.ts'
import { closeOrders } from '../orders/issue.ts'
import { latestKeyring, readSigned } from '../orders/keyring.ts'
import type { Parts } from '../parts.ts'
import { tellOfThing } from '../sharing/tell.ts'
import type { StoredMachine } from '../store/machines.ts'
import type { Transaction } from '../store/store.ts'
import { machineTopic } from '../topics.ts'

/**
 * Gives a machine to the account to which its owner offers it. Nobody else has access to it afterwards. The machine gets both
 * signatures, and obeys the new owner alone as soon as it has checked them.
 *
 * @throws {ApiError} wrong-statement - the offer or its acceptance is not signed as the machine needs it; agent-outdated, too-many
 */
export async function takeMachineOver(
  parts: Parts,
  tx: Transaction,
  machine: StoredMachine,
  { by, wish }: { readonly by: AccountPrincipal; readonly wish: NewMachineOwner },
): Promise<void> {
  const { id, ownerId, name } = machine
  if (machine.formerOwnerId !== null) {
    throw new ApiError(
      'wrong-statement',
      'The machine does not know its present owner yet. Try again when it is online.',
    )
  }
  const offer = await requireOffer(tx, machine, by.accountId, wish)
  if (machine.status.canChangeOwner !== true) {
    throw new ApiError('agent-outdated', 'Its agent does not know of changed owners. Update it first.')
  }
  // The same machine from an earlier time: one token of it is enough.
  const twin = await tx.machines.byPublicKey(by.accountId, machine.publicKey)
  if (twin !== undefined) {
    await tx.shares.endAll(twin.id)
    await tx.machines.remove(twin.id)
  }
  if ((await tx.machines.count(by.accountId)) >= parts.limits.machinesPerAccount) throw new ApiError('too-many')
  const from = (await tx.accounts.loginsOf([ownerId])).get(ownerId)
  // Before the shares end: all who saw it are told.
  await tellOfThing(tx, machine, {
    at: parts.clock.now(),
    type: 'owner-changed',
    actor: by.accountId,
    data: { name, from, to: by.login },
  })
  await tx.shares.endAll(id)
  await tx.machineAccess.beginHandOver(id, { accessList: offer, takeOver: wish.statement })
  await tx.machines.setOwner(id, by.accountId)
  // The machine gets none of them any more, and they would take the places of new ones.
  await closeOrders(tx, await tx.orders.expireFrom(ownerId, id, parts.clock.now() + ANSWERS_KEPT_MS))
  // It begins anew with lists of guests, too.
  const news = { keys: wish.keys, pinRequest: null, formerOwnerId: ownerId, accessSeen: 0 }
  await tx.machines.update({ ...machine, ...news, revision: machine.revision + 1 })
  tx.notify(machineTopic(id))
}

/** @returns the statement that offers it */
async function requireOffer(
  tx: Transaction,
  { id, ownerId }: StoredMachine,
  accountId: string,
  { statement, keys }: NewMachineOwner,
): Promise<string> {
  const access = await tx.machineAccess.of(id)
  const accepted = readSigned('take-over', TakeOver, statement)
  const { by, value } = accepted
  const heir = access?.list.guests.find((guest) => guest.accountId === accountId && access.list.heir === accountId)
  const isOffered = value.machineId === id && isAcceptedBy(accepted, heir, access?.list.version ?? 0)
  const known = readSigned('machine-keys', MachineKeys, keys)
  const areItsKeys = known.value.machineId === id && known.value.accountId === accountId && known.by === by
  const keyring = await latestKeyring(tx, accountId)
  // The machine would not believe an offer of a client that was removed since, and obey nobody.
  const offeredBy = access && readSigned('machine-access', MachineAccess, access.statement).by
  const isStanding = offeredBy !== undefined && knowsClient(await latestKeyring(tx, ownerId), offeredBy)
  if (access !== undefined && isStanding && isOffered && areItsKeys && keyring?.version === value.keyring.version) {
    return access.statement
  }
  throw new ApiError('wrong-statement', 'Its owner has to offer it to you again, and sign that.')
}
