import { accessOf, type Caller, decideAccess } from '../access.ts'
import { readPerson } from '../sharing/person.ts'
import type { StoredMachine } from '../store/machines/machines.ts'
import type { OpenOrder } from '../store/machines/orders.ts'
import type { Repositories } from '../store/repositories.ts'

/** Returns the machines that an account can send orders to: its own, and those shared with it for use. */
export async function usableMachines(
  read: Repositories,
  caller: Caller,
  ids: readonly string[],
): Promise<ReadonlySet<string>> {
  const own = await read.machines.reachable(accessOf(caller.accountId), ids)
  if (own.size === ids.length) return own
  return await read.machines.reachable(decideAccess(await readPerson(read, caller), 'use'), ids)
}

/** Filters out the orders whose senders have since lost access to the machine. */
export async function permittedOrders(
  read: Repositories,
  { id, ownerId }: Pick<StoredMachine, 'id' | 'ownerId'>,
  orders: readonly OpenOrder[],
  now: number,
): Promise<readonly OpenOrder[]> {
  const permitted = new Set([ownerId])
  for (const accountId of new Set(orders.map((order) => order.accountId))) {
    if (permitted.has(accountId)) continue
    if ((await usableMachines(read, { accountId, requestedAt: now }, [id])).has(id)) permitted.add(accountId)
  }
  return orders.filter(({ accountId }) => permitted.has(accountId))
}
