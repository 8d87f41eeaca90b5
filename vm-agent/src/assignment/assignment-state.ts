import { type Assignment, type AssignmentRequest, MoveAnswer, MoveWish } from '@muster/protocol/wire/assignments.ts'
import type { ApplySummary } from '@muster/protocol/wire/machines.ts'
import { type Static, Type } from 'typebox'

/**
 * What the context of an assignment has come to.
 *
 * `begun` an apply runs, or was cut off · `waiting` for values of the cluster; it is applied with them by itself · `failed` to
 * be tried again · `given-up` only another context is tried
 */
export interface ContextOutcome {
  readonly phase: 'begun' | 'waiting' | 'configured' | 'failed' | 'given-up'
  /** Applies in a row that failed. */
  readonly failures: number
  /** Applies in a row at whose end the agent did not run any more. */
  readonly cuts: number
  /** Of the last apply; null while one has begun. */
  readonly summary: ApplySummary | null
}

/** What root of a worker has asked for. */
export const MoveRequest = Type.Object({
  ...MoveWish.properties,
  /** RFC 3339. */
  since: Type.String(),
  /** The last word of its cloud agent; left out before the first. */
  answer: Type.Optional(MoveAnswer),
})
export type MoveRequest = Static<typeof MoveRequest>

/** The part that outlives a restart. */
export interface AssignmentRecord {
  /** Identifier of the cluster whose agent gave it. */
  readonly cluster: string
  readonly assignment: Assignment
  /** Null: its context was not begun. */
  readonly outcome: ContextOutcome | null
  /**
   * Whether the folders that the service keeps are as the machine before this one had them, or were never to be: from
   * then on they are this machine's own. Set before the first context is applied, and never again.
   */
  readonly isRestored: boolean
  /** Set while this machine asks to be moved. */
  readonly move?: MoveRequest
}

/** The assignment of this machine. Times are monotonic milliseconds. */
export interface AssignmentState {
  /** Undefined before the first. */
  readonly record: AssignmentRecord | undefined
  /** Whether an apply runs, be it of an assignment that is outdated by now. */
  readonly isApplying: boolean
  /** When a failed context is tried again. */
  readonly retryAt: number | undefined
}

/** The state at the start of the agent: a context that had failed is tried again at once. */
export function restoredState(record: AssignmentRecord | undefined): AssignmentState {
  return { record, isApplying: false, retryAt: Number.NEGATIVE_INFINITY }
}

const TOLD: Readonly<Record<ContextOutcome['phase'], AssignmentRequest['context']>> = {
  begun: 'applying',
  waiting: 'applying',
  configured: 'configured',
  failed: 'failed',
  'given-up': 'failed',
}

/** What the cloud agent is told of it. */
export function reportOf({ record }: AssignmentState): Pick<AssignmentRequest, 'holding' | 'context' | 'summary'> {
  if (record === undefined) return { context: 'none' }
  const { assignment, outcome } = record
  const holding = assignment.digest
  if (outcome === null) return { holding, context: 'none' }
  const { phase, summary } = outcome
  return { holding, context: TOLD[phase], ...(summary === null ? {} : { summary }) }
}
