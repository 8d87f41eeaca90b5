import { DAY_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { DeliveryState } from '@muster/protocol/wire/orders.ts'
import type { StoredDelivery } from '../store/orders.ts'

/** Time that a machine has to fetch an order. */
export const WAITING_MS = { now: 2 * MINUTE_MS, later: 30 * DAY_MS } as const
/** Time without an answer after which a machine has lost an order: one script may run for an hour. */
export const TAKEN_MS = 120 * MINUTE_MS
/** Life of the answers after the last one. */
export const ANSWERS_KEPT_MS = 15 * MINUTE_MS
/** A machine that has taken an order and is silent for longer has lost it, or its power: a restart takes less. */
const SILENT_MS = 5 * MINUTE_MS

/** When an open delivery expires by the clock alone, unless its machine is heard of: epoch ms. */
export function expiryOf({ delivery, state, endsAt, machineSeenAt }: StoredDelivery): number {
  const isSomebodyWaiting = delivery === 'now' && state === 'taken'
  return isSomebodyWaiting ? Math.min(endsAt, machineSeenAt + SILENT_MS) : endsAt
}

/** Whether there may be further answers. */
export function isOpen(state: DeliveryState): boolean {
  return state === 'waiting' || state === 'taken'
}

/** The state as it is now. */
export function stateOf(delivery: StoredDelivery, now: number): DeliveryState {
  return isOpen(delivery.state) && expiryOf(delivery) <= now ? 'expired' : delivery.state
}
