import type { Assignment, AssignmentNews } from '@muster/protocol/wire/assignments.ts'
import type { ApplySummary } from '@muster/protocol/wire/machines.ts'
import type { AssignmentRecord, AssignmentState, ContextOutcome, MoveRequest } from './assignment-state.ts'

/** Starts of the agent in a row at which an apply did not end, after which it is given up: it may be what ends the agent. */
export const MAX_CUTS = 5

/** An event of `nextAssignment`. */
export type AssignmentEvent =
  /** The machine takes part in this cluster: at each start, and after a change of its join file. */
  | { readonly type: 'joined'; readonly cluster: string }
  | { readonly type: 'answered'; readonly cluster: string; readonly assignment: AssignmentNews }
  /** @param retryMs - wait before the next try, if one is needed */
  | { readonly type: 'ended'; readonly summary: ApplySummary; readonly retryMs: number }
  /** The context of the assignment was applied with new values of the cluster. */
  | { readonly type: 'followed'; readonly summary: ApplySummary }
  /** The folders that the service keeps are in place. */
  | { readonly type: 'restored' }
  /** Root asks for this machine to be moved; undefined withdraws that. */
  | { readonly type: 'move'; readonly move: MoveRequest | undefined }
  | { readonly type: 'tick' }

/** `apply`: no other one comes before `ended` · `wait`: send `tick` then */
export type AssignmentEffect =
  | { readonly type: 'apply'; readonly context: NonNullable<Assignment['context']> }
  | { readonly type: 'wait'; readonly ms: number }

/** The state after an event, and what is to be done when the state is on disk. */
export interface AssignmentStep {
  readonly state: AssignmentState
  readonly effects: readonly AssignmentEffect[]
}

/**
 * Makes the machine what its newest assignment says: one apply at a time, none of a context that it has, and none while it is
 * draining.
 */
export function nextAssignment(state: AssignmentState, event: AssignmentEvent, now: number): AssignmentStep {
  const noted = note(state, event, now)
  const { record, retryAt } = noted
  const context = record?.assignment.context
  if (record === undefined || context === undefined || !isDue(noted, now)) {
    const isFailure = event.type === 'ended' && retryAt !== undefined && retryAt > now
    return { state: noted, effects: isFailure ? [{ type: 'wait', ms: retryAt - now }] : [] }
  }
  const { outcome } = record
  const cuts = outcome?.phase === 'begun' ? outcome.cuts + 1 : 0
  const failures = outcome?.failures ?? 0
  if (cuts >= MAX_CUTS)
    return { state: withOutcome(noted, { phase: 'given-up', failures, cuts, summary: null }), effects: [] }
  const isRestored = record.isRestored || record.assignment.keep === undefined
  const begun = withOutcome(
    { ...noted, record: { ...record, isRestored } },
    { phase: 'begun', failures, cuts, summary: null },
  )
  return { state: { ...begun, isApplying: true, retryAt: undefined }, effects: [{ type: 'apply', context }] }
}

function isDue({ record, isApplying, retryAt }: AssignmentState, now: number): boolean {
  if (isApplying || record === undefined || record.assignment.isDraining) return false
  const phase = record.outcome?.phase
  if (phase === 'failed') return retryAt !== undefined && retryAt <= now
  return phase === undefined || phase === 'begun'
}

function note(state: AssignmentState, event: AssignmentEvent, now: number): AssignmentState {
  switch (event.type) {
    case 'tick':
      return state
    case 'joined':
      return state.record === undefined || state.record.cluster === event.cluster
        ? state
        : { ...state, record: undefined }
    case 'answered':
      return noteAnswer(state, event)
    case 'restored':
      return state.record === undefined ? state : { ...state, record: { ...state.record, isRestored: true } }
    case 'move':
      return noteMove(state, event.move)
    case 'followed':
      // Another try follows the next change of a value, and is not ours to make.
      return withEnding(state, event.summary, undefined)
    case 'ended': {
      const ended = { ...state, isApplying: false }
      // Of an assignment that was replaced meanwhile, it says nothing about the present one.
      return state.record?.outcome?.phase === 'begun' ? withEnding(ended, event.summary, now + event.retryMs) : ended
    }
  }
}

function noteAnswer(state: AssignmentState, event: Extract<AssignmentEvent, { type: 'answered' }>) {
  const { cluster } = event
  const { moveAnswer, ...assignment } = event.assignment
  const record = withMoveAnswer(state.record, moveAnswer)
  if (record?.assignment.digest === assignment.digest) return record === state.record ? state : { ...state, record }
  const outcome = record !== undefined && isSameContext(record.assignment, assignment) ? record.outcome : null
  return { ...state, record: { ...record, cluster, assignment, outcome, isRestored: record?.isRestored ?? false } }
}

function withMoveAnswer(
  record: AssignmentRecord | undefined,
  answer: MoveRequest['answer'],
): AssignmentRecord | undefined {
  if (record?.move === undefined || record.move.answer?.state === answer?.state) return record
  const { answer: _, ...move } = record.move
  return { ...record, move: answer === undefined ? move : { ...move, answer } }
}

/** A health check may ask every minute: the first request stands. */
function noteMove(state: AssignmentState, move: MoveRequest | undefined): AssignmentState {
  if (state.record === undefined) return state
  const { move: before, ...record } = state.record
  if ((before === undefined) === (move === undefined)) return state
  return { ...state, record: move === undefined ? record : { ...record, move } }
}

/** Whether the machine becomes the same by both: other secrets make other files. */
function isSameContext(left: Assignment, right: Assignment): boolean {
  const textOf = ({ context, secrets }: Assignment) =>
    JSON.stringify([
      context?.id,
      context?.name,
      context?.version,
      context?.text,
      Object.entries(secrets).toSorted(byName),
    ])
  return textOf(left) === textOf(right)
}

function byName([left]: readonly [string, string], [right]: readonly [string, string]): number {
  return left < right ? -1 : 1
}

function withEnding(state: AssignmentState, summary: ApplySummary, retryAt: number | undefined): AssignmentState {
  const phase = phaseAfter(summary)
  const failures = phase === 'failed' ? (state.record?.outcome?.failures ?? 0) + 1 : 0
  return {
    ...withOutcome(state, { phase, failures, cuts: 0, summary }),
    retryAt: phase === 'failed' ? retryAt : undefined,
  }
}

function phaseAfter({ outcome }: ApplySummary): ContextOutcome['phase'] {
  if (outcome === 'applied' || outcome === 'unchanged') return 'configured'
  if (outcome === 'waiting') return 'waiting'
  // Half-way is no state to begin from by itself.
  return outcome === 'rollback-failed' ? 'given-up' : 'failed'
}

function withOutcome(state: AssignmentState, outcome: ContextOutcome): AssignmentState {
  const record: AssignmentRecord | undefined = state.record === undefined ? undefined : { ...state.record, outcome }
  return { ...state, record }
}
