import type { OrderView } from '@muster/protocol/wire/machines/orders.ts'
import { createFairSlots } from '../fairness/fair-slots.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import { fitResponse } from '../http/fit-response.ts'
import { type PollResult, pollUntilUpdate } from '../http/long-poll.ts'
import type { Parts } from '../parts.ts'
import type { DeliveryKey } from '../store/machines/orders.ts'
import { orderTopic } from '../topics.ts'
import { expiryOf, isOpen, stateOf } from './delivery.ts'

/** Maximum order responses per request. The next request returns the rest. */
const MAX_RESPONSES = 200

/** A client's query for responses. */
export interface ResponseQuery extends DeliveryKey {
  readonly accountId: string
  readonly after: number
  readonly waitMs: number
  readonly state: OrderView['state'] | undefined
  /** Reserves memory for a large response before it is read, and queues it. @throws {ApiError} slow-down */
  readonly reserve: (bytes: number) => Promise<void>
}

/**
 * Long-polls for one machine's responses to one of the account's orders.
 *
 * @throws {ApiError} not-found, too-many-streams
 */
export type ReadResponses = (query: ResponseQuery, signal: AbortSignal) => Promise<OrderView>

/** Creates the response reader. */
export function createResponseReader(parts: Parts): ReadResponses {
  const { store, clock, wakeups, limits, metrics } = parts
  const slots = createFairSlots({ capacity: limits.waitingRequests })

  async function check(query: ResponseQuery): Promise<PollResult & { readonly view: OrderView }> {
    // Read before the state. A response that arrives in between is returned next time, and the last one is always
    // flagged as last.
    const sizes = await store.read.orders.responseSizes(query, query.after, MAX_RESPONSES)
    const delivery = await store.read.orders.find(query)
    if (delivery?.accountId !== query.accountId) throw notFound()
    const state = stateOf(delivery, clock.now())
    const { items, bytes } = fitResponse(sizes)
    await query.reserve(bytes)
    const responses = await store.read.orders.responses(query, query.after, items.at(-1)?.number ?? 0)
    const { machineId } = query
    const view = {
      state,
      responses: responses.map((response) => ({
        ...response,
        machineId,
        isLast: response.number === delivery.lastNumber,
      })),
    }
    const isOtherState = query.state !== undefined && query.state !== state
    const hasUpdate = responses.length > 0 || isOtherState || !isOpen(state)
    return { view, hasUpdate, nextEnd: expiryOf(delivery) }
  }

  return async (query, signal) => {
    const subscription = wakeups.subscribe(orderTopic(query.orderId))
    try {
      const first = await check(query)
      if (query.waitMs === 0 || first.hasUpdate) return first.view
      const moved = new AbortController()
      const leave = slots.take({ groups: [query.accountId], evict: () => moved.abort() })
      if (leave === undefined) throw new ApiError('too-many-streams', undefined, { headers: { 'retry-after': '1' } })
      metrics.waiting(1)
      try {
        const until = AbortSignal.any([signal, moved.signal])
        const { waitMs } = query
        const last = await pollUntilUpdate(first, {
          clock,
          subscription,
          waitMs,
          signal: until,
          check: () => check(query),
        })
        return last.view
      } finally {
        leave()
        metrics.waiting(-1)
      }
    } finally {
      subscription.close()
    }
  }
}
