import { countWords } from '@muster/protocol/format/count.ts'
import { hasSucceeded } from '@muster/protocol/wire/apply-success.ts'
import { interruptedApply, interruptedWords } from '@muster/protocol/wire/interrupted-apply.ts'
import type { ApplySummary } from '@muster/protocol/wire/machines.ts'
import { waitsForValues } from '@muster/protocol/wire/unfilled-apply.ts'

/** How an apply ended, for people. */
export interface OutcomeWords {
  readonly title: string
  readonly text: string
  readonly color: 'teal' | 'yellow' | 'red'
}

const WORDS: Readonly<Record<ApplySummary['outcome'], OutcomeWords>> = {
  applied: { title: 'Applied', text: 'The machine matches its context.', color: 'teal' },
  unchanged: { title: 'Nothing to change', text: 'The machine already matched its context.', color: 'teal' },
  'rolled-back': {
    title: 'Failed and taken back',
    text: 'A step failed. What had been changed before was taken back; the machine is as it was.',
    color: 'red',
  },
  'rollback-failed': {
    title: 'Failed, and not all could be taken back',
    text: 'A step failed and some changes could not be taken back. Look at the machine before you use it.',
    color: 'red',
  },
  refused: { title: 'Refused', text: 'The machine did not accept the context. Nothing was changed.', color: 'red' },
  undone: { title: 'Undone', text: 'The machine is as it was before the last apply.', color: 'teal' },
  waiting: {
    title: 'Waiting for the cluster',
    text: 'Other machines of the cluster are not there yet. The machine applies the context by itself when they are.',
    color: 'yellow',
  },
}

const NOT_FILLED_IN: OutcomeWords = {
  title: 'Waiting to be filled in',
  text: 'The context asks for a value that this machine does not have. Apply it yourself to fill it in. Nothing was changed.',
  color: 'yellow',
}

/** Words for a summary; steps that failed or were left out turn a success into a warning. */
export function describeOutcome(summary: ApplySummary): OutcomeWords {
  const interrupted = interruptedApply(summary)
  if (interrupted !== undefined) {
    const title = interrupted.isTakenBack ? 'Cut off and taken back' : 'Cut off, and not all could be taken back'
    return { title, text: interruptedWords(interrupted), color: 'red' }
  }
  if (waitsForValues(summary)) return NOT_FILLED_IN
  const words = WORDS[summary.outcome]
  if (words.color !== 'teal' || hasSucceeded(summary)) return words
  const { failures = 0 } = summary
  if (failures > 0) {
    const text = `${countWords(failures, 'step')} failed or timed out on this machine; the warnings say why.`
    return { title: `${words.title}, with failures`, text, color: 'yellow' }
  }
  const steps = summary.notDone === 1 ? '1 step was' : `${summary.notDone} steps were`
  return {
    title: `${words.title}, not complete`,
    text: `${steps} not done on this machine; the report says why.`,
    color: 'yellow',
  }
}
