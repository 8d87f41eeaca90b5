import { API_BASE } from '../wire/common.ts'
import { type KeyringChange, StoredKeyring } from '../wire/keyring.ts'
import { type DeliveryState, IssuedOrder, type NewOrder, OrderView } from '../wire/orders.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Filter and wait for answers. */
export interface OrderOptions extends CallOptions {
  /** Highest number of an answer that was read. */
  readonly after?: number
  /** Longest wait for an answer or another state, at most 25000. */
  readonly waitMs?: number
  /** State seen last: another one is answered at once. */
  readonly state?: DeliveryState
}

/** Sealed messages for machines of the asking account, and who may send them. */
export interface OrdersApi {
  send(order: NewOrder, options?: CallOptions): Promise<IssuedOrder>
  /** Answers of one machine. */
  answers(orderId: string, machineId: string, options?: OrderOptions): Promise<OrderView>
  /** Takes back what no machine has fetched yet. */
  withdraw(orderId: string, options?: CallOptions): Promise<void>
  /** @param query - `for`: signing key of the client that asks, if it waits for a welcome */
  keyring(query: { readonly after?: number; readonly for?: string }, options?: CallOptions): Promise<StoredKeyring>
  /** @throws {ApiError} keyring-changed - another client was faster */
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
        answer: IssuedOrder,
      } as const
      return (await send(request)).value
    },
    async answers(orderId, machine, { signal, ...query } = {}) {
      const extraMs = query.waitMs ?? 0
      const path = pathOf(orderId)
      return (await send({ signal, method: 'GET', path, query: { machine, ...query }, extraMs, answer: OrderView }))
        .value
    },
    async withdraw(orderId, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(orderId) })
    },
    async keyring(query, options) {
      return (await send({ ...options, method: 'GET', path: KEYRING, query: { ...query }, answer: StoredKeyring }))
        .value
    },
    async changeKeyring(body, options) {
      await run({ ...options, method: 'PUT', path: KEYRING, body })
    },
  }
}
