import type { MachineExchange } from '@muster/protocol/wire/orders.ts'
import type { Parts } from '../parts.ts'
import { hasRoom } from '../storage-quota.ts'
import type { StoredMachine } from '../store/machines.ts'
import { ORDER_ROW_BYTES } from '../store/orders.ts'
import type { Transaction } from '../store/store.ts'
import { orderTopic } from '../topics.ts'
import { ANSWERS_KEPT_MS, isOpen, TAKEN_MS } from './delivery.ts'
import { closeOrders } from './issue.ts'

/** Answers of one machine to one order. */
const MAX_BYTES = 8_000_000

/**
 * Stores the answers of a machine. Repeated ones change nothing; those to orders that have ended are dropped; an order
 * whose answers find no room, of the account or on the disk, ends.
 */
export async function takeAnswers(
  parts: Parts,
  tx: Transaction,
  machine: StoredMachine,
  answers: MachineExchange['answers'],
): Promise<void> {
  for (const answer of answers) await takeAnswer(parts, tx, machine, answer)
}

async function takeAnswer(
  parts: Parts,
  tx: Transaction,
  { id: machineId, ownerId }: StoredMachine,
  { orderId, number, isLast, body }: MachineExchange['answers'][number],
): Promise<void> {
  const key = { orderId, machineId }
  const delivery = await tx.orders.find(key)
  if (delivery === undefined || !isOpen(delivery.state)) return
  const now = parts.clock.now()
  const endsAt = now + ANSWERS_KEPT_MS
  const added = body.length + ORDER_ROW_BYTES
  const sizeBytes = delivery.sizeBytes + added
  // They count for who has sent the order, and so asked for them.
  const room = parts.limits.orderBytesPerAccount - (await tx.orders.storedBytes(delivery.accountId))
  if (sizeBytes > MAX_BYTES || added > room || !hasRoom(parts, added)) {
    parts.log.info({ orderId, machineId }, 'no room for an answer; the order has ended')
    await tx.orders.change(key, { state: 'expired', endsAt })
    await closeOrders(tx, [orderId])
    return
  }
  if (!(await tx.orders.answer(key, { number, body }))) return
  if (isLast) {
    await tx.orders.change(key, { sizeBytes, state: 'done', endsAt, lastNumber: number })
    await closeOrders(tx, [orderId])
    await tx.events.append({
      accountId: ownerId,
      at: now,
      type: 'machine-order',
      subject: machineId,
      actor: machineId,
      data: { orderId, state: 'done' },
    })
  } else {
    await tx.orders.change(key, { sizeBytes, endsAt: Math.max(delivery.endsAt, now + TAKEN_MS) })
    tx.notify(orderTopic(orderId))
  }
}
