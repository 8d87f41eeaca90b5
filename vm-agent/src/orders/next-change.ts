import type { ContextReference } from '@muster/protocol/wire/machines.ts'
import type { OrderEffect, OrderEventOf } from './order-events.ts'
import {
  type Following,
  isFollowing,
  type MachineSnapshot,
  type OrdersState,
  type OrderWork,
  type WaitingUpdate,
} from './orders-state.ts'
import { changeHeld, type OrdersStep, say, stay } from './orders-step.ts'
import { refusal } from './refusals.ts'

/** Contexts whose highest version is remembered. */
const MAX_VERSIONS = 50

type ChangeEffect = Extract<OrderEffect, { readonly type: 'apply' | 'undo' }>

/** Begins a change: voids all tickets, and notes the version of a context that it brings. */
export function startWork(state: OrdersState, effect: ChangeEffect, present?: ContextReference): OrdersStep {
  const context = effect.type === 'apply' ? effect.proposal.context : present
  const { orderId, type } = effect
  const begun = changeHeld(state, orderId, (held) => ({ ...held, isChange: true }))
  const versions = effect.type === 'apply' ? withVersion(state.versions, effect.proposal.context) : state.versions
  const work: OrderWork = { orderId, type, context, progress: undefined }
  return { state: { ...begun, tickets: [], versions, work }, effects: [effect] }
}

/** Applies a new version of a followed context, after the change in progress if there is one. */
export function update(state: OrdersState, wanted: WaitingUpdate, snapshot: MachineSnapshot): OrdersStep {
  const { orderId, proposal } = wanted
  if (state.work !== undefined) return stay({ ...state, waiting: [...state.waiting, wanted] })
  const { id, version } = proposal.context
  const isFollowed = id !== undefined && id === snapshot.context?.id && isFollowing(state, snapshot.context)
  if (!isFollowed || version === undefined) return stay(say(state, orderId, { reply: refusal('not-following') }))
  const highest = state.versions.find(({ contextId }) => contextId === id)?.version ?? 0
  if (version <= Math.max(highest, snapshot.context?.version ?? 0))
    return stay(say(state, orderId, { reply: refusal('version-old') }))
  return startWork(state, { type: 'apply', orderId, proposal })
}

/** Answers the client of a change that has ended, and takes up the updates that have waited, highest version first. */
export function endWork(state: OrdersState, { orderId, reply, snapshot }: OrderEventOf<'ended'>): OrdersStep {
  const { work, waiting } = state
  if (work?.orderId !== orderId) return stay(state)
  const following = reply.type === 'finished' ? followingAfter(state, work, reply.summary.outcome) : state.following
  const rested = say({ ...state, work: undefined, waiting: [], following }, orderId, { reply })
  const inOrder = waiting.toSorted((left, right) => versionOf(right) - versionOf(left))
  return inOrder.reduce<OrdersStep>(
    (step, wanted) => {
      const next = update(step.state, wanted, snapshot)
      return { state: next.state, effects: [...step.effects, ...next.effects] }
    },
    { state: rested, effects: [] },
  )
}

/** Another context, an older version and an undo were chosen on purpose: the next version must not overwrite them. */
function followingAfter(
  { following }: OrdersState,
  { type, context }: OrderWork,
  outcome: string,
): Following | undefined {
  if (type === 'undo') return undefined
  const isTaken = outcome === 'applied' || outcome === 'unchanged' || outcome === 'waiting'
  if (!isTaken || following === undefined) return following
  const { id, version = 0 } = context ?? {}
  return id === following.contextId && version >= following.version ? { contextId: id, version } : undefined
}

function withVersion(versions: readonly Following[], { id, version }: ContextReference): readonly Following[] {
  if (id === undefined || version === undefined) return versions
  const before = versions.find(({ contextId }) => contextId === id)?.version ?? 0
  const others = versions.filter(({ contextId }) => contextId !== id)
  return [...others, { contextId: id, version: Math.max(before, version) }].slice(-MAX_VERSIONS)
}

function versionOf({ proposal }: WaitingUpdate): number {
  return proposal.context.version ?? 0
}
