import { type IssuedOrder, MAX_EXCHANGED, type NewOrder } from '@muster/protocol/wire/machines/orders.ts'
import { accessOf, type Caller } from '../access.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import type { IdempotentResponse } from '../http/idempotency.ts'
import type { Parts } from '../parts.ts'
import { requireDiskSpace } from '../storage-quota.ts'
import { ORDER_ROW_BYTES } from '../store/machines/orders.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { machineTopic, orderTopic } from '../topics.ts'
import { wireTime } from '../wire-time.ts'
import { RESPONSE_RETENTION_MS, WAITING_MS } from './delivery.ts'
import { usableMachines } from './order-rights.ts'

/** Maximum open orders at a machine for a guest to add another. The remainder is reserved for the owner. */
const MAX_OF_GUESTS = MAX_EXCHANGED / 2

/**
 * Queues an order for machines that the account can use.
 *
 * @throws {ApiError} not-found, listing the machines that it cannot use; invalid-request, too-many-orders, storage-full
 */
export async function issueOrder(
  parts: Parts,
  tx: Transaction,
  by: Caller,
  input: NewOrder,
): Promise<IdempotentResponse<IssuedOrder>> {
  const { machines, delivery, body } = input
  const { accountId } = by
  const isOwner = await requireUsable(tx, by, input)
  const now = parts.clock.now()
  const topic = delivery === 'later' ? (input.topic ?? null) : null
  if (topic !== null) {
    const replaced = await tx.orders.supersede({ accountId, topic }, machines, now + RESPONSE_RETENTION_MS)
    await closeOrders(tx, replaced)
  }
  await requireOrderCapacity(parts, tx, { accountId, isOwner }, input)
  const order = { id: parts.ids('ord'), accountId, delivery, topic, createdAt: now, body }
  const expiresAt = now + WAITING_MS[delivery]
  await tx.orders.insert({ ...order, expiresAt }, machines)
  for (const machineId of machines) tx.notify(machineTopic(machineId))
  return { status: 201, headers: {}, body: { orderId: order.id, expiresAt: wireTime(expiresAt) } }
}

/** Cancels an order for all machines that have not fetched it. @throws {ApiError} not-found */
export async function withdrawOrder(parts: Parts, tx: Transaction, accountId: string, orderId: string): Promise<void> {
  if (!(await tx.orders.isOf(accountId, orderId))) throw notFound()
  await tx.orders.withdraw(orderId, parts.clock.now() + RESPONSE_RETENTION_MS)
  await closeOrders(tx, [orderId])
}

/** Deletes the bodies of orders that have ended on all machines, and wakes the clients waiting for responses. */
export async function closeOrders(tx: Transaction, orderIds: readonly string[]): Promise<void> {
  await tx.orders.releaseBodies(orderIds)
  for (const orderId of orderIds) tx.notify(orderTopic(orderId))
}

/** @returns whether the account owns all of the machines */
async function requireUsable(tx: Repositories, by: Caller, { machines, delivery }: NewOrder): Promise<boolean> {
  const usable = await usableMachines(tx, by, machines)
  const errors = machines.flatMap((id, index) =>
    usable.has(id) ? [] : [{ pointer: `/machines/${index}`, detail: 'is not a machine that this account can use' }],
  )
  if (errors.length > 0) throw new ApiError('not-found', 'You do not have access to all of these machines.', { errors })
  const isOwner = (await tx.machines.reachable(accessOf(by.accountId), machines)).size === machines.length
  if (isOwner || delivery === 'now') return isOwner
  throw new ApiError('invalid-request', 'Only a machine’s owner can queue orders for later delivery.')
}

interface Sender {
  readonly accountId: string
  readonly isOwner: boolean
}

async function requireOrderCapacity(
  parts: Parts,
  tx: Repositories,
  { accountId, isOwner }: Sender,
  { machines, body }: NewOrder,
) {
  const max = isOwner ? MAX_EXCHANGED : MAX_OF_GUESTS
  const crowded = await tx.orders.crowded(machines, parts.clock.now(), max)
  if (crowded.length > 0) {
    const errors = machines.flatMap((id, index) =>
      crowded.includes(id) ? [{ pointer: `/machines/${index}`, detail: `has ${max} pending orders` }] : [],
    )
    throw new ApiError('too-many-orders', `A machine has not responded to its last ${max} orders.`, { errors })
  }
  const needed = body.length + (1 + machines.length) * ORDER_ROW_BYTES
  if ((await tx.orders.storedBytes(accountId)) + needed > parts.limits.orderBytesPerAccount) {
    throw new ApiError(
      'too-many-orders',
      'Your account has reached its storage limit for machine orders and responses.',
    )
  }
  requireDiskSpace(parts, needed)
}
