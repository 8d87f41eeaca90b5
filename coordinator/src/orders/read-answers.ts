import type { OrderView } from '@muster/protocol/wire/orders.ts'
import { createFairPlaces } from '../fairness/fair-places.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import { fitAnswer } from '../http/fit-answer.ts'
import { type Look, untilNews } from '../http/long-poll.ts'
import type { Parts } from '../parts.ts'
import type { DeliveryKey } from '../store/orders.ts'
import { orderTopic } from '../topics.ts'
import { expiryOf, isOpen, stateOf } from './delivery.ts'
import { usableMachines } from './order-rights.ts'

/** Answers that are given at once; the next request gives the others. */
const MAX_ANSWERS = 200

/** Query of a client. */
export interface AnswerQuery extends DeliveryKey {
  readonly accountId: string
  readonly after: number
  readonly waitMs: number
  readonly state: OrderView['state'] | undefined
  /** Counts a large answer before it is read, and waits for its turn. @throws {ApiError} slow-down */
  readonly reserve: (bytes: number) => Promise<void>
}

/**
 * Gives the answers of one machine to an order of the account, and waits for them.
 *
 * @throws {ApiError} not-found, too-many-streams
 */
export type ReadAnswers = (query: AnswerQuery, signal: AbortSignal) => Promise<OrderView>

/** Creates the reading. */
export function createReadAnswers(parts: Parts): ReadAnswers {
  const { store, clock, wakeups, limits, metrics } = parts
  const places = createFairPlaces({ capacity: limits.waitingRequests })

  /** Of a machine of somebody else. */
  async function requireUsable({ accountId, machineId }: AnswerQuery): Promise<void> {
    const usable = await usableMachines(store.read, { accountId, askedAt: clock.now() }, [machineId])
    if (!usable.has(machineId)) throw notFound()
  }

  async function look(query: AnswerQuery): Promise<Look & { readonly view: OrderView }> {
    // Before the state: an answer that comes between the two is read next time, and never taken for one before the last.
    const sizes = await store.read.orders.answerSizes(query, query.after, MAX_ANSWERS)
    const delivery = await store.read.orders.find(query)
    if (delivery?.accountId !== query.accountId) throw notFound()
    if (delivery.machineOwnerId !== query.accountId) await requireUsable(query)
    const state = stateOf(delivery, clock.now())
    const { items, bytes } = fitAnswer(sizes)
    await query.reserve(bytes)
    const answers = await store.read.orders.responses(query, query.after, items.at(-1)?.number ?? 0)
    const { machineId } = query
    const view = {
      state,
      responses: answers.map((answer) => ({ ...answer, machineId, isLast: answer.number === delivery.lastNumber })),
    }
    const isOtherState = query.state !== undefined && query.state !== state
    const isNews = answers.length > 0 || isOtherState || !isOpen(state)
    return { view, isNews, nextEnd: expiryOf(delivery) }
  }

  return async (query, signal) => {
    const subscription = wakeups.subscribe(orderTopic(query.orderId))
    try {
      const first = await look(query)
      if (query.waitMs === 0 || first.isNews) return first.view
      const moved = new AbortController()
      const leave = places.take({ groups: [query.accountId], giveWay: () => moved.abort() })
      if (leave === undefined) throw new ApiError('too-many-streams', undefined, { headers: { 'retry-after': '1' } })
      metrics.waiting(1)
      try {
        const until = AbortSignal.any([signal, moved.signal])
        const { waitMs } = query
        const last = await untilNews(first, { clock, subscription, waitMs, signal: until, look: () => look(query) })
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
