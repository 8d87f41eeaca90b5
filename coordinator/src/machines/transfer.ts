import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { isAcceptedBy } from '@muster/protocol/orders/ownership-transfer.ts'
import { MachineKeys } from '@muster/protocol/wire/accounts/keyring.ts'
import { MachineAccess, type NewMachineOwner, TakeOver } from '@muster/protocol/wire/machines/machine-access.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { RESPONSE_RETENTION_MS } from '../orders/delivery.ts'
import { closeOrders } from '../orders/issue.ts'
import { latestKeyring, readSigned } from '../orders/keyring.ts'
import type { Parts } from '../parts.ts'
import { emitResourceEvent } from '../sharing/events.ts'
import type { StoredMachine } from '../store/machines/machines.ts'
import type { Transaction } from '../store/store.ts'
import { machineTopic } from '../topics.ts'

/**
 * Completes the ownership transfer of a machine, which ends all shares. The machine receives both signatures and, once
 * it has verified them, accepts orders only from the new owner.
 *
 * @throws {ApiError} wrong-statement - the machine would reject the signed proposal or acceptance; agent-outdated,
 * too-many
 */
export async function acceptMachineTransfer(
  parts: Parts,
  tx: Transaction,
  machine: StoredMachine,
  { by, input }: { readonly by: AccountPrincipal; readonly input: NewMachineOwner },
): Promise<void> {
  const { id, ownerId, name } = machine
  if (machine.formerOwnerId !== null) {
    throw new ApiError(
      'wrong-statement',
      'The machine has not confirmed the previous transfer yet. Try again when it is online.',
    )
  }
  const proposal = await requireProposal(tx, machine, by.accountId, input)
  if (machine.status.canChangeOwner !== true) {
    throw new ApiError('agent-outdated', 'The machine’s agent does not support ownership transfers. Update it first.')
  }
  // The new owner paired the same machine before; remove that old record and its token.
  const twin = await tx.machines.byPublicKey(by.accountId, machine.publicKey)
  if (twin !== undefined) {
    await tx.shares.endAll(twin.id)
    await tx.machines.remove(twin.id)
  }
  if ((await tx.machines.count(by.accountId)) >= parts.limits.machinesPerAccount) throw new ApiError('too-many')
  const from = (await tx.accounts.loginsOf([ownerId])).get(ownerId)
  // Emit first, while the previous users still have access.
  await emitResourceEvent(tx, machine, {
    at: parts.clock.now(),
    type: 'owner-changed',
    actor: by.accountId,
    data: { name, from, to: by.login },
  })
  await tx.shares.endAll(id)
  await tx.machineAccess.beginTransfer(id, { accessList: proposal, takeOver: input.statement })
  await tx.machines.setOwner(id, by.accountId)
  // These orders will never be delivered, and would count against the limit for new ones.
  await closeOrders(tx, await tx.orders.expireFrom(ownerId, id, parts.clock.now() + RESPONSE_RETENTION_MS))
  // The version numbers of the guest list restart too.
  const update = { keys: input.keys, pinRequest: null, formerOwnerId: ownerId, accessSeen: 0 }
  await tx.machines.update({ ...machine, ...update, revision: machine.revision + 1 })
  tx.notify(machineTopic(id))
}

/** @returns the signed statement that proposes the transfer */
async function requireProposal(
  tx: Transaction,
  { id, ownerId }: StoredMachine,
  accountId: string,
  { statement, keys }: NewMachineOwner,
): Promise<string> {
  const access = await tx.machineAccess.of(id)
  const accepted = readSigned('take-over', TakeOver, statement)
  const { by, value } = accepted
  const heir = access?.list.guests.find((guest) => guest.accountId === accountId && access.list.heir === accountId)
  const isProposed = value.machineId === id && isAcceptedBy(accepted, heir, access?.list.version ?? 0)
  const known = readSigned('machine-keys', MachineKeys, keys)
  const areItsKeys = known.value.machineId === id && known.value.accountId === accountId && known.by === by
  const keyring = await latestKeyring(tx, accountId)
  // The machine would reject a proposal from a client that has since been removed, and no one could control it.
  const proposedBy = access && readSigned('machine-access', MachineAccess, access.statement).by
  const isStanding = proposedBy !== undefined && knowsClient(await latestKeyring(tx, ownerId), proposedBy)
  if (access !== undefined && isStanding && isProposed && areItsKeys && keyring?.version === value.keyring.version) {
    return access.statement
  }
  throw new ApiError('wrong-statement', 'The owner must sign a new transfer to you.')
}
