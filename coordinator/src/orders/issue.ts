import { type IssuedOrder, MAX_EXCHANGED, type NewOrder } from '@muster/protocol/wire/orders.ts'
import { type Asker, accessOf } from '../access.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import type { KeyedAnswer } from '../http/idempotency.ts'
import type { Parts } from '../parts.ts'
import { requireRoom } from '../storage-quota.ts'
import { ORDER_ROW_BYTES } from '../store/orders.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { machineTopic, orderTopic } from '../topics.ts'
import { wireTime } from '../wire-time.ts'
import { ANSWERS_KEPT_MS, WAITING_MS } from './delivery.ts'
import { usableMachines } from './order-rights.ts'

/** Open orders that guests may have at one machine in all: the others are for its owner. */
const MAX_OF_GUESTS = MAX_EXCHANGED / 2

/**
 * Leaves an order for machines that the account may use.
 *
 * @throws {ApiError} not-found, with the machines that it may not use; invalid-request, too-many-orders, storage-full
 */
export async function issueOrder(
  parts: Parts,
  tx: Transaction,
  by: Asker,
  wish: NewOrder,
): Promise<KeyedAnswer<IssuedOrder>> {
  const { machines, delivery, body } = wish
  const { accountId } = by
  const isOwner = await requireUsable(tx, by, wish)
  const now = parts.clock.now()
  const topic = delivery === 'later' ? (wish.topic ?? null) : null
  if (topic !== null) {
    const replaced = await tx.orders.supersede({ accountId, topic }, machines, now + ANSWERS_KEPT_MS)
    await closeOrders(tx, replaced)
  }
  await requirePlaces(parts, tx, { accountId, isOwner }, wish)
  const order = { id: parts.ids('ord'), accountId, delivery, topic, createdAt: now, body }
  const expiresAt = now + WAITING_MS[delivery]
  await tx.orders.insert({ ...order, expiresAt }, machines)
  for (const machineId of machines) tx.notify(machineTopic(machineId))
  return { status: 201, headers: {}, body: { orderId: order.id, expiresAt: wireTime(expiresAt) } }
}

/** Takes an order back from all machines that have not fetched it. @throws {ApiError} not-found */
export async function withdrawOrder(parts: Parts, tx: Transaction, accountId: string, orderId: string): Promise<void> {
  if (!(await tx.orders.isOf(accountId, orderId))) throw notFound()
  await tx.orders.withdraw(orderId, parts.clock.now() + ANSWERS_KEPT_MS)
  await closeOrders(tx, [orderId])
}

/** Deletes the bodies of orders that have ended at all machines, and wakes those who wait for answers. */
export async function closeOrders(tx: Transaction, orderIds: readonly string[]): Promise<void> {
  await tx.orders.releaseBodies(orderIds)
  for (const orderId of orderIds) tx.notify(orderTopic(orderId))
}

/** @returns whether all of the machines are its own */
async function requireUsable(tx: Repositories, by: Asker, { machines, delivery }: NewOrder): Promise<boolean> {
  const usable = await usableMachines(tx, by, machines)
  const errors = machines.flatMap((id, index) =>
    usable.has(id) ? [] : [{ pointer: `/machines/${index}`, detail: 'is not a machine that this account may use' }],
  )
  if (errors.length > 0) throw new ApiError('not-found', 'You may not use all of these machines.', { errors })
  const isOwner = (await tx.machines.reachable(accessOf(by.accountId), machines)).size === machines.length
  if (isOwner || delivery === 'now') return isOwner
  throw new ApiError('invalid-request', 'Only the owner of a machine can leave orders for later.')
}

interface Sender {
  readonly accountId: string
  readonly isOwner: boolean
}

async function requirePlaces(
  parts: Parts,
  tx: Repositories,
  { accountId, isOwner }: Sender,
  { machines, body }: NewOrder,
) {
  const most = isOwner ? MAX_EXCHANGED : MAX_OF_GUESTS
  const crowded = await tx.orders.crowded(machines, parts.clock.now(), most)
  if (crowded.length > 0) {
    const errors = machines.flatMap((id, index) =>
      crowded.includes(id) ? [{ pointer: `/machines/${index}`, detail: `has ${most} orders to answer` }] : [],
    )
    throw new ApiError('too-many-orders', `A machine has not answered its last ${most} orders.`, { errors })
  }
  const needed = body.length + (1 + machines.length) * ORDER_ROW_BYTES
  if ((await tx.orders.storedBytes(accountId)) + needed > parts.limits.orderBytesPerAccount) {
    throw new ApiError('too-many-orders', 'Your orders and their answers take as much room as they may.')
  }
  requireRoom(parts, needed)
}
