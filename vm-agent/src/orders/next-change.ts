import { isKept } from '@muster/protocol/format/apply-result.ts'
import type { ApplySummary, ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import type { OrderEffect, OrderEventOf } from './order-events.ts'
import {
  type Following,
  isFollowing,
  type MachineSnapshot,
  type OrdersState,
  type OrderWork,
  type WaitingUpdate,
} from './orders-state.ts'
import { changePending, type OrdersStep, respond, stay } from './orders-step.ts'
import { refusal } from './refusals.ts'

/** Maximum number of contexts whose highest version is tracked. */
const MAX_VERSIONS = 50

type ChangeEffect = Extract<OrderEffect, { readonly type: 'apply' }>

/** Starts an apply or undo: invalidates all tickets and records the context's version. */
export function startWork(state: OrdersState, effect: ChangeEffect): OrdersStep {
  const { orderId, proposal } = effect
  const { context } = proposal
  const type = proposal.isUndo === true ? 'undo' : 'apply'
  const begun = changePending(state, orderId, (pending) => ({ ...pending, isChange: true }))
  const { onlyWithdraws } = proposal
  const versions = onlyWithdraws === true ? state.versions : withVersion(state.versions, context)
  const work: OrderWork = { orderId, type, context, progress: undefined, ...(onlyWithdraws && { onlyWithdraws }) }
  return { state: { ...begun, tickets: [], versions, work }, effects: [effect] }
}

/** Applies a new version of a followed context, after the change in progress if there is one. */
export function update(state: OrdersState, queued: WaitingUpdate, snapshot: MachineSnapshot): OrdersStep {
  const { orderId, proposal } = queued
  if (state.work !== undefined) return stay({ ...state, waiting: [...state.waiting, queued] })
  const { id, version } = proposal.context
  const isFollowed = id !== undefined && id === snapshot.context?.id && isFollowing(state, snapshot.context)
  if (!isFollowed || version === undefined) return stay(respond(state, orderId, { reply: refusal('not-following') }))
  const highest = state.versions.find(({ contextId }) => contextId === id)?.version ?? 0
  // Access is withdrawn even if the update to this version came first, and has failed.
  const isOld = proposal.onlyWithdraws === true ? version < highest : version <= highest
  if (isOld || version <= (snapshot.context?.version ?? 0))
    return stay(respond(state, orderId, { reply: refusal('version-old') }))
  return startWork(state, { type: 'apply', orderId, proposal: { ...proposal, isAutomatic: true } })
}

/** Responds to a finished change, then processes the waiting updates, highest version first. */
export function endWork(state: OrdersState, { orderId, reply, snapshot }: OrderEventOf<'ended'>): OrdersStep {
  const { work, waiting } = state
  if (work?.orderId !== orderId) return stay(state)
  const following = reply.type === 'finished' ? followingAfter(state, work, reply.summary.outcome) : state.following
  const rested = respond({ ...state, work: undefined, waiting: [], following }, orderId, { reply })
  const inOrder = waiting.toSorted((left, right) => versionOf(right) - versionOf(left))
  return inOrder.reduce<OrdersStep>(
    (step, queued) => {
      const next = update(step.state, queued, snapshot)
      return { state: next.state, effects: [...step.effects, ...next.effects] }
    },
    { state: rested, effects: [] },
  )
}

/**
 * Stops following after a deliberate switch to another context, an older version or an undo, so that the next version
 * does not overwrite it.
 */
function followingAfter(
  { following }: OrdersState,
  { type, context, onlyWithdraws }: OrderWork,
  outcome: ApplySummary['outcome'],
): Following | undefined {
  if (type === 'undo') return undefined
  const isTaken = isKept({ outcome }) || outcome === 'waiting'
  if (!isTaken || onlyWithdraws === true || following === undefined) return following
  const { id, version = 0 } = context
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
