import type { ChangeResult } from '@muster/protocol/wire/machines/machines.ts'
import {
  MAX_EXCHANGED,
  MAX_SEALED_CHARS,
  type MachineExchange,
  UNKNOWN_CLIENT_RESPONSE,
} from '@muster/protocol/wire/machines/orders.ts'
import type { Envelopes } from './envelopes.ts'
import type { OrdersState, PendingOrder, UnackedResponse } from './orders-state.ts'

/** Seals order responses for sending through the coordinator. */
export interface ResponseSealer {
  /** Seals the oldest unacknowledged responses, as many as fit in one exchange. */
  seal(state: OrdersState): Promise<MachineExchange['responses']>
}

/** Caches sealed responses, so that each is sealed only once even if it is resent. */
export function createResponseSealer(openEnvelopes: () => Promise<Envelopes>): ResponseSealer {
  const sealed = new WeakMap<UnackedResponse, string>()

  async function sealOne(machineId: string, order: PendingOrder, response: UnackedResponse): Promise<string> {
    const { client, nonce } = order
    const { reply } = response
    if (client === undefined || reply === undefined) return UNKNOWN_CLIENT_RESPONSE
    return (await openEnvelopes()).seal(client, { machineId, nonce, ...response, reply })
  }

  return {
    async seal({ pending, authority }) {
      const unacked = pending.flatMap((order) => order.unacked.map((response) => ({ order, response })))
      const shown: MachineExchange['responses'] = []
      let chars = 0
      for (const { order, response } of unacked.slice(0, MAX_EXCHANGED)) {
        const body = sealed.get(response) ?? (await sealOne(authority.machineId, order, response))
        sealed.set(response, body)
        chars += body.length
        if (chars > MAX_SEALED_CHARS && shown.length > 0) break
        const { number, isLast, reply } = response
        const result = order.isChange ? resultOf(reply) : undefined
        shown.push({ orderId: order.orderId, number, isLast, body, ...(result && { result }) })
      }
      return shown
    },
  }
}

/** Extracts what the coordinator needs to continue or stop a rollout. It has no free text, because it is not sealed. */
function resultOf(reply: UnackedResponse['reply']): ChangeResult | undefined {
  if (reply?.type === 'refused') return { outcome: 'refused', errorCode: reply.code }
  if (reply?.type !== 'finished') return undefined
  const { outcome, errorCode } = reply.summary
  return errorCode === undefined ? { outcome } : { outcome, errorCode }
}
