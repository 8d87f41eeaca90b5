import type { ApplySummary } from './machines.ts'

const ENDED_WELL: ReadonlySet<ApplySummary['outcome']> = new Set(['applied', 'unchanged', 'undone'])

/**
 * Whether an apply or undo succeeded: it completed, and no step failed, timed out or was skipped. A context that is
 * still waiting for its cluster has not succeeded yet.
 */
export function hasSucceeded(summary: Pick<ApplySummary, 'outcome' | 'notDone' | 'failures'>): boolean {
  const { outcome, notDone, failures = 0 } = summary
  return ENDED_WELL.has(outcome) && notDone === 0 && failures === 0
}

/** Error code of an apply whose process died partway through: a power cut, a reset or `kill -9`. */
export const INTERRUPTED = 'interrupted'

/** An apply that was interrupted, and rolled back when the agent next started. */
export interface InterruptedApply {
  /** Files and settings changed before the interruption, the last possibly only in part. Undefined for older agents. */
  readonly changesMade: number | undefined
  /** RFC 3339. Undefined for older agents. */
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
    changesMade: startedAt === undefined ? undefined : changes,
    startedAt,
    takenBackAt: finishedAt,
    isTakenBack: outcome === 'rolled-back',
  }
}

/** Formats how far the apply got and the result of the rollback, without timestamps. */
export function formatInterruptedApply({ changesMade, isTakenBack }: InterruptedApply): string {
  return `It was interrupted ${formatProgress(changesMade)} by a power cut, a reset or a killed process. ${formatRollback(changesMade, isTakenBack)}`
}

function formatProgress(changesMade: number | undefined): string {
  if (changesMade === undefined) return 'partway through'
  if (changesMade === 0) return 'before making any changes'
  if (changesMade === 1) return 'after changing one file or setting (possibly only in part)'
  return `after changing ${changesMade} files and settings (the last possibly only in part)`
}

function formatRollback(changesMade: number | undefined, isTakenBack: boolean): string {
  if (!isTakenBack) return 'Not everything could be rolled back at the next start: check the machine before you use it.'
  if (changesMade === 0) return 'The machine is unchanged.'
  return 'Everything was rolled back at the next start, so the machine is unchanged.'
}

/** Error code of an apply that was rejected because a required parameter has no value. */
export const PARAMETERS_MISSING = 'parameters-missing'

/**
 * Whether a machine is blocked until its owner provides parameter values, for example after a followed context gained a
 * required parameter.
 */
export function waitsForValues(lastApply: Pick<ApplySummary, 'errorCode'> | undefined): boolean {
  return lastApply?.errorCode === PARAMETERS_MISSING
}
