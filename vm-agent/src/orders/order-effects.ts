import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { TaskGroup } from '@muster/runtime/async/task-group.ts'
import type { MachineOrdersDeps } from './machine-orders.ts'
import type { MachineWork } from './machine-work.ts'
import type { OrderEffect, OrderEvent } from './order-events.ts'

/** Dependencies of `createOrderEffects`. */
export interface OrderEffectsDeps extends Pick<MachineOrdersDeps, 'drawTicket' | 'onEnded'> {
  readonly work: MachineWork
  readonly tasks: TaskGroup
  readonly dispatch: (event: OrderEvent) => void
  /** Aborts when the agent is to stop. */
  readonly stop: AbortSignal
}

/** Carries out effects. */
export interface OrderEffects {
  start(effect: OrderEffect): void
  /** Whether the machine is being changed. */
  isChanging(): boolean
}

/** Runs views and plans one after the other, so that many orders do not overload the machine, and a change beside them. */
export function createOrderEffects(deps: OrderEffectsDeps): OrderEffects {
  const { work, tasks, dispatch, stop, drawTicket } = deps
  let isChanging = false
  let before: Promise<void> = Promise.resolve()

  function inTurn(orderId: string, task: (signal: AbortSignal) => Promise<void>): void {
    const turn = before
    const { promise, resolve } = Promise.withResolvers<void>()
    before = promise
    tasks.start(async (life) => {
      const signal = AbortSignal.any([life, stop])
      try {
        await turn
        if (!signal.aborted) await task(signal)
      } catch (error) {
        if (signal.aborted) return
        if (!(error instanceof CodedError)) throw error
        const { message, hint } = error
        const reply = { type: 'refused', code: 'failed', message } as const
        dispatch({
          type: 'failed',
          orderId,
          reply: { ...reply, diagnostics: [], ...(hint === undefined ? {} : { hint }) },
        })
      } finally {
        resolve()
      }
    })
  }

  function change(effect: Extract<OrderEffect, { type: 'apply' | 'undo' }>): void {
    const { orderId } = effect
    isChanging = true
    tasks.start(async () => {
      const reply =
        effect.type === 'undo'
          ? await work.undo(effect.isForced, { by: effect.by, signal: stop })
          : await work.apply(effect.proposal, {
              by: effect.by,
              onProgress: (progress) => dispatch({ type: 'progressed', orderId, progress }),
              signal: stop,
            })
      const snapshot = await work.snapshot()
      if (reply.type === 'finished') deps.onEnded({ context: snapshot.context, summary: reply.summary })
      isChanging = false
      dispatch({ type: 'ended', orderId, reply, snapshot })
    })
  }

  return {
    isChanging: () => isChanging,
    start(effect) {
      const { orderId } = effect
      switch (effect.type) {
        case 'look':
          return inTurn(orderId, async (signal) => {
            const sight = await work.look(effect.parts, signal)
            dispatch({ type: 'looked', orderId, ticket: drawTicket(), snapshot: await work.snapshot(), sight })
          })
        case 'plan':
          return inTurn(orderId, async (signal) => {
            const snapshot = await work.snapshot()
            const { proposal } = effect
            const answer = await work.plan(proposal, signal)
            dispatch({ type: 'planned', orderId, ticket: drawTicket(), proposal, snapshot, answer })
          })
        case 'apply':
        case 'undo':
          return change(effect)
      }
    },
  }
}
