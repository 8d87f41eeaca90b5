import type { MachineReply } from '@muster/protocol/wire/order-messages.ts'
import type { OrderEffect } from './order-events.ts'
import type { HeldOrder, OrdersState } from './orders-state.ts'

/** A new state, and the work to start once it is on disk. */
export interface OrdersStep {
  readonly state: OrdersState
  readonly effects: readonly OrderEffect[]
}

/** A step without effects. */
export function stay(state: OrdersState): OrdersStep {
  return { state, effects: [] }
}

/** The order with this id, if the machine has it. */
export function heldOrder(state: OrdersState, orderId: string): HeldOrder | undefined {
  return state.held.find((held) => held.orderId === orderId)
}

/** One more answer to an order; none after the last. */
export function say(
  state: OrdersState,
  orderId: string,
  { reply, isLast = true }: { readonly reply: MachineReply | undefined; readonly isLast?: boolean },
): OrdersState {
  return changeHeld(state, orderId, (held) => {
    if (held.isOver) return held
    const number = held.said + 1
    return { ...held, said: number, isOver: isLast, unheard: [...held.unheard, { number, isLast, reply }] }
  })
}

/** The state with one order changed. */
export function changeHeld(state: OrdersState, orderId: string, change: (held: HeldOrder) => HeldOrder): OrdersState {
  return { ...state, held: state.held.map((held) => (held.orderId === orderId ? change(held) : held)) }
}
