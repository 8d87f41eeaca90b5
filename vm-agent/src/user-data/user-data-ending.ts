import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import type { ApplyReport } from '../apply/apply-report.ts'
import type { UserDataEntry } from './user-data-record.ts'

/** Starts in a row after which an apply that never ended is given up: it may be what stops the machine in the middle. */
export const MAX_TRIES = 5

/** How a try ended. */
export type Ending = Pick<UserDataEntry, 'phase' | 'problem'>

const MAX_WORDS = 500

/** The record of an apply that has ended. */
export function endingOf(report: ApplyReport): Ending {
  const { outcome } = report.summary
  if (outcome === 'applied' || outcome === 'unchanged' || outcome === 'waiting')
    return { phase: 'applied', problem: null }
  if (outcome === 'refused') return failed('refused', refusalOf(report))
  const { code, message, hint } = report.error ?? { code: outcome, message: 'the apply failed' }
  // Half-way is no state to begin from by itself.
  return failed(outcome === 'rollback-failed' ? outcome : code, { message, hint })
}

/**
 * The record of an apply that failed or could not begin. The next start tries again: the reason may be gone by
 * then, and so may the version of the agent that did not understand the context.
 */
export function failed(
  code: string,
  { message, hint }: { readonly message: string; readonly hint?: string | undefined },
): Ending {
  return {
    phase: code === 'rollback-failed' ? 'failed' : 'begun',
    problem: { message: words(message), hint: hint === undefined ? null : words(hint) },
  }
}

function refusalOf({ diagnostics, error }: ApplyReport) {
  const first = diagnostics.find(({ severity }) => severity === 'error')
  if (first === undefined) return { message: error?.message ?? 'the context is refused', hint: error?.hint }
  return { message: `line ${first.span.start.line}: ${first.message}`, hint: first.hint }
}

function words(text: string): string {
  return shorten(printable(text), MAX_WORDS)
}
