import { type KeyringChange, StoredKeyring } from '../wire/accounts/keyring.ts'
import { API_BASE } from '../wire/common.ts'
import { type DeliveryState, IssuedOrder, type NewOrder, OrderView } from '../wire/machines/orders.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Long-poll options for an order's responses. */
export interface OrderOptions extends CallOptions {
  /** Number of the last response already read. */
  readonly after?: number
  /** Maximum wait for a response or a state change, at most 25000. */
  readonly waitMs?: number
  /** The last known state. The call returns immediately if the state differs. */
  readonly state?: DeliveryState
}

/** Sealed orders for the account's machines, and the keyring of clients that may send them. */
export interface OrdersApi {
  send(order: NewOrder, options?: CallOptions): Promise<IssuedOrder>
  /** Fetches one machine's responses to an order. */
  responses(orderId: string, machineId: string, options?: OrderOptions): Promise<OrderView>
  /** Withdraws an order from the machines that have not fetched it yet. */
  withdraw(orderId: string, options?: CallOptions): Promise<void>
  /** @param query - `for` is the caller's signing key, if it is waiting for a welcome */
  keyring(query: { readonly after?: number; readonly for?: string }, options?: CallOptions): Promise<StoredKeyring>
  /** @throws {ApiError} keyring-changed - another client changed it first */
  changeKeyring(change: KeyringChange, options?: CallOptions): Promise<void>
}

const ORDERS = `${API_BASE}/orders`
const KEYRING = `${API_BASE}/keyring`

/** `OrdersApi` over a requester. */
export function createOrdersApi({ send, run }: Requester): OrdersApi {
  const pathOf = (orderId: string) => `${ORDERS}/${encodeURIComponent(orderId)}`
  return {
    async send(body, options) {
      const request = {
        ...options,
        method: 'POST',
        path: ORDERS,
        body,
        isIdempotent: true,
        response: IssuedOrder,
      } as const
      return (await send(request)).value
    },
    async responses(orderId, machine, { signal, ...query } = {}) {
      const extraMs = query.waitMs ?? 0
      const path = pathOf(orderId)
      return (await send({ signal, method: 'GET', path, query: { machine, ...query }, extraMs, response: OrderView }))
        .value
    },
    async withdraw(orderId, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(orderId) })
    },
    async keyring(query, options) {
      return (await send({ ...options, method: 'GET', path: KEYRING, query: { ...query }, response: StoredKeyring }))
        .value
    },
    async changeKeyring(body, options) {
      await run({ ...options, method: 'PUT', path: KEYRING, body })
    },
  }
}
