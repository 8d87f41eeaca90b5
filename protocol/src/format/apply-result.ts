import type { ApplySummary } from '../wire/machines/machines.ts'
import type { HistoryEntry } from '../wire/orders/order-messages.ts'
import { formatCount } from './count.ts'

type Outcome = Pick<ApplySummary, 'outcome'>

/** Whether an apply or undo succeeded in full. A context that is still waiting for its cluster has not succeeded yet. */
export function hasSucceeded({ outcome }: Outcome): boolean {
  return outcome === 'applied' || outcome === 'unchanged' || outcome === 'undone'
}

/** Whether the machine now runs the context of this apply, in full or in part. */
export function isKept({ outcome }: Outcome): boolean {
  return hasSucceeded({ outcome }) || outcome === 'partial'
}

/** Whether an apply was rolled back because someone stopped it. */
export function isCanceled({ outcome, errorCode }: ApplySummary): boolean {
  return outcome === 'rolled-back' && errorCode === 'aborted'
}

/** Formats an outcome or a machine's state for a table or a status line. */
export function formatOutcome(outcome: string): string {
  return outcome === 'partial' ? 'partly applied' : outcome
}

/** Formats the outcome of a history entry. */
export function formatHistoryOutcome({ kind, summary }: Pick<HistoryEntry, 'kind' | 'summary'>): string {
  if (needsDecision(summary)) return 'waiting for a decision'
  if (waitsForValues(summary)) return 'waiting for parameters'
  return kind === 'withdrawal' && hasSucceeded(summary) ? 'access withdrawn' : formatOutcome(summary.outcome)
}

/** Returns the newest apply or undo of a history, which is the state of the machine's own context. */
export function findLastApply(history: readonly HistoryEntry[] | undefined): HistoryEntry | undefined {
  return history?.find(({ kind }) => kind !== 'withdrawal')
}

/** Formats the numbers of an apply, such as `3 changes, 1 not done, 2.5 s`. */
export function formatApplyCounts({ changes, notDone, skipped = 0, warnings, durationMs }: ApplySummary): string {
  return [
    formatCount(changes, 'change'),
    ...(notDone === 0 ? [] : [`${notDone} not done`]),
    ...(skipped === 0 ? [] : [`${skipped} skipped`]),
    ...(warnings === 0 ? [] : [formatCount(warnings, 'warning')]),
    `${(durationMs / 1000).toFixed(1)} s`,
  ].join(', ')
}

/** Starts each line of a report or history entry that says what was not done. */
export const NOT_DONE_PREFIX = 'not done: '

/** Extracts what was not done, and why, from the lines of a report or the warnings of a history entry. */
export function notDoneReasons(lines: readonly string[]): readonly string[] {
  return lines.flatMap((line) => (line.startsWith(NOT_DONE_PREFIX) ? line.slice(NOT_DONE_PREFIX.length) : []))
}

/** Labels one of a history entry's warnings, unless it already says what it is. */
export function labelWarning(text: string): string {
  return /^(?:not done|skipped|remains): /.test(text) ? text : `warning: ${text}`
}

/** Error code of an apply whose process died partway through: a power cut, a reset or `kill -9`. */
export const INTERRUPTED = 'interrupted'

/** An apply that was interrupted, and rolled back when the agent next started. */
export interface InterruptedApply {
  /** Files and settings changed before the interruption, the last possibly only in part. */
  readonly changesMade: number
  /** RFC 3339. */
  readonly startedAt: string | undefined
  /** RFC 3339. */
  readonly takenBackAt: string
  /** Whether the rollback fully restored the machine. */
  readonly isTakenBack: boolean
}

/** Extracts the details of an interrupted apply; undefined if the apply ran to completion or failed normally. */
export function interruptedApply(summary: ApplySummary): InterruptedApply | undefined {
  const { errorCode, startedAt, changes, finishedAt, outcome } = summary
  if (errorCode !== INTERRUPTED) return undefined
  return {
    changesMade: changes,
    startedAt,
    takenBackAt: finishedAt,
    isTakenBack: outcome === 'rolled-back',
  }
}

/** Formats how far the apply got and the result of the rollback, without timestamps. */
export function formatInterruptedApply({ changesMade, isTakenBack }: InterruptedApply): string {
  return `It was interrupted ${formatProgress(changesMade)} by a power cut, a reset or a killed process. ${formatRollback(changesMade, isTakenBack)}`
}

function formatProgress(changesMade: number): string {
  if (changesMade === 0) return 'before making any changes'
  if (changesMade === 1) return 'after changing one file or setting (possibly only in part)'
  return `after changing ${changesMade} files and settings (the last possibly only in part)`
}

function formatRollback(changesMade: number, isTakenBack: boolean): string {
  if (!isTakenBack) return 'Not everything could be rolled back at the next start: check the machine before you use it.'
  if (changesMade === 0) return 'The machine is unchanged.'
  return 'Everything was rolled back at the next start, so the machine is unchanged.'
}

/** Error code of an apply that was rejected because a required parameter has no value. */
export const PARAMETERS_MISSING = 'parameters-missing'

/** Error code of an update that waits for its owner's decision. */
export const NEEDS_DECISION = 'needs-answer'

/**
 * Whether a machine is blocked until its owner provides parameter values, for example after a followed context gained a
 * required parameter.
 */
export function waitsForValues(lastApply: Pick<ApplySummary, 'errorCode'> | undefined): boolean {
  return lastApply?.errorCode === PARAMETERS_MISSING
}

/** Whether an update waits until the owner decides about a script, a disk or an edited file. */
export function needsDecision(lastApply: Pick<ApplySummary, 'errorCode'> | undefined): boolean {
  return lastApply?.errorCode === NEEDS_DECISION
}

/** What a waiting update has done, and what it has not. After a key rotation, no key may work until the decision. */
export const WITHDRAWN_WHILE_WAITING =
  'Any keys, passwords, sudo rules and accounts that the new version drops are already withdrawn. Its new keys and accounts do not work until you decide.'

/**
 * Lists what the updates that now wait have already changed, one line each.
 *
 * @param history - newest first
 */
export function changesWhileWaiting(
  history: readonly Pick<HistoryEntry, 'kind' | 'summary' | 'changes'>[],
): readonly string[] {
  const end = history.findIndex(({ kind, summary }) =>
    kind === 'withdrawal' ? !isKept(summary) : !waitsForOwner(summary),
  )
  const changes = history.slice(0, end === -1 ? undefined : end).flatMap((entry) => entry.changes)
  return changes.map((change) => {
    const [line = ''] = change.split('\n')
    return `Already ${line.startsWith('-') ? 'withdrawn' : 'changed'}: ${line.slice('- '.length)}`
  })
}

/** Whether a new version waits for the owner, while the machine keeps working with the one that it has. */
export function waitsForOwner(lastApply: Pick<ApplySummary, 'errorCode'> | undefined): boolean {
  return waitsForValues(lastApply) || needsDecision(lastApply)
}
