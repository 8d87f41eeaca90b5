import {
  formatInterruptedApply,
  interruptedApply,
  isCanceled,
  needsDecision,
  waitsForValues,
} from '@muster/protocol/format/apply-result.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { ApplySummary } from '@muster/protocol/wire/machines/machines.ts'

/** The outcome of an apply, prepared for display. */
export interface OutcomeMessage {
  readonly title: string
  readonly text: string
  readonly color: 'teal' | 'yellow' | 'red'
}

const MESSAGES: Readonly<Record<ApplySummary['outcome'], OutcomeMessage>> = {
  applied: { title: 'Applied', text: 'The machine matches its context.', color: 'teal' },
  unchanged: { title: 'Nothing to change', text: 'The machine already matched its context.', color: 'teal' },
  partial: {
    title: 'Partly applied',
    text: 'The changes were kept, but something was not done or does not work. The next apply tries that again.',
    color: 'yellow',
  },
  'rolled-back': {
    title: 'Failed and rolled back',
    text: 'A step failed. All changes were rolled back, except what commands have done.',
    color: 'red',
  },
  'rollback-failed': {
    title: 'Failed, rollback incomplete',
    text: 'A step failed and some changes could not be rolled back. Inspect the machine before you use it.',
    color: 'red',
  },
  refused: { title: 'Rejected', text: 'The machine did not accept the context. Nothing was changed.', color: 'red' },
  undone: {
    title: 'Undone',
    text: 'The machine has switched back to what it had before the last apply.',
    color: 'teal',
  },
  waiting: {
    title: 'Waiting for the cluster',
    text: 'Other machines in the cluster are not available yet. The context is applied automatically once they are.',
    color: 'yellow',
  },
}

const NOT_FILLED_IN: OutcomeMessage = {
  title: 'Waiting for parameters',
  text: 'The context requires a parameter that is not set on this machine. Apply the context manually to enter a value. Nothing was changed.',
  color: 'yellow',
}

const NOT_DECIDED: OutcomeMessage = {
  title: 'Waiting for your decision',
  text: 'Apply this version manually to decide. Until then, only the keys, passwords and sudo rules that it drops are withdrawn.',
  color: 'yellow',
}

/** Returns the message for an apply summary. */
export function describeOutcome(summary: ApplySummary): OutcomeMessage {
  const interrupted = interruptedApply(summary)
  if (interrupted !== undefined) {
    const title = interrupted.isTakenBack ? 'Interrupted and rolled back' : 'Interrupted, rollback incomplete'
    return { title, text: formatInterruptedApply(interrupted), color: 'red' }
  }
  if (isCanceled(summary))
    return {
      title: 'Canceled',
      text: 'The apply was stopped, and its changes were rolled back, except what commands have done.',
      color: 'red',
    }
  if (needsDecision(summary)) return NOT_DECIDED
  if (waitsForValues(summary)) return NOT_FILLED_IN
  const outcome = MESSAGES[summary.outcome]
  const { skipped = 0 } = summary
  if (outcome.color !== 'teal' || skipped === 0) return outcome
  return { ...outcome, text: `Everything that can run here is applied. Skipped: ${formatCount(skipped, 'step')}.` }
}
