import { DAY_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { DeliveryState } from '@muster/protocol/wire/machines/orders.ts'
import type { StoredDelivery } from '../store/machines/orders.ts'

/** How long a machine has to fetch an order, by delivery mode. */
export const WAITING_MS = { now: 2 * MINUTE_MS, later: 30 * DAY_MS } as const
/** Timeout for a fetched order without a response. It is long because one script can run for an hour. */
export const TAKEN_MS = 120 * MINUTE_MS
/** How long responses are kept after the last one. */
export const RESPONSE_RETENTION_MS = 15 * MINUTE_MS
/** A fetched order expires if its machine is offline for this long, which is longer than a reboot takes. */
const SILENT_MS = 5 * MINUTE_MS

/** Returns when an open delivery expires unless its machine reports again, in epoch ms. */
export function expiryOf({ delivery, state, endsAt, machineSeenAt }: StoredDelivery): number {
  const isSomebodyWaiting = delivery === 'now' && state === 'taken'
  return isSomebodyWaiting ? Math.min(endsAt, machineSeenAt + SILENT_MS) : endsAt
}

/** Whether more responses can arrive. */
export function isOpen(state: DeliveryState): boolean {
  return state === 'waiting' || state === 'taken'
}

/** Returns a delivery's current state, taking expiry into account. */
export function stateOf(delivery: StoredDelivery, now: number): DeliveryState {
  return isOpen(delivery.state) && expiryOf(delivery) <= now ? 'expired' : delivery.state
}
