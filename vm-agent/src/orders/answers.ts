import {
  ANSWER_TO_STRANGERS,
  MAX_EXCHANGED,
  MAX_SEALED_CHARS,
  type MachineExchange,
} from '@muster/protocol/wire/orders.ts'
import type { Envelopes } from './envelopes.ts'
import type { HeldOrder, OrdersState, UnheardAnswer } from './orders-state.ts'

/** Answers to be sent to the coordinator. */
export interface Answers {
  /** Seals the oldest unconfirmed answers, as many as one exchange carries. */
  seal(state: OrdersState): Promise<MachineExchange['answers']>
}

/** Each answer is sealed once, however often it is sent. */
export function createAnswers(openEnvelopes: () => Promise<Envelopes>): Answers {
  const sealed = new WeakMap<UnheardAnswer, string>()

  async function sealOne(machineId: string, order: HeldOrder, answer: UnheardAnswer): Promise<string> {
    const { client, nonce } = order
    const { reply } = answer
    if (client === undefined || reply === undefined) return ANSWER_TO_STRANGERS
    return (await openEnvelopes()).seal(client, { machineId, nonce, ...answer, reply })
  }

  return {
    async seal({ held, authority }) {
      const unheard = held.flatMap((order) => order.unheard.map((answer) => ({ order, answer })))
      const shown: MachineExchange['answers'] = []
      let chars = 0
      for (const { order, answer } of unheard.slice(0, MAX_EXCHANGED)) {
        const body = sealed.get(answer) ?? (await sealOne(authority.machineId, order, answer))
        sealed.set(answer, body)
        chars += body.length
        if (chars > MAX_SEALED_CHARS && shown.length > 0) break
        shown.push({ orderId: order.orderId, number: answer.number, isLast: answer.isLast, body })
      }
      return shown
    },
  }
}
