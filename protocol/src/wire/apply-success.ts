import type { ApplySummary } from './machines.ts'

const ENDED_WELL: ReadonlySet<ApplySummary['outcome']> = new Set(['applied', 'unchanged', 'undone'])

/**
 * Whether an apply (or an undo) did what was asked: it came to its end, and nothing failed, timed out or was left out on
 * the way. A context that waits for its cluster has not succeeded yet.
 */
export function hasSucceeded(summary: Pick<ApplySummary, 'outcome' | 'notDone' | 'failures'>): boolean {
  const { outcome, notDone, failures = 0 } = summary
  return ENDED_WELL.has(outcome) && notDone === 0 && failures === 0
}
