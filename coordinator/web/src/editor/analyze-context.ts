import type { Plan } from '@muster/contexts/plan/plan.ts'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostic.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { SAMPLE_FACTS } from '../plan/sample-facts.ts'

/** What the same code as the agent's and the command line's makes of a text. */
export interface ContextAnalysis {
  /** By place; errors, warnings and notes. */
  readonly diagnostics: readonly Diagnostic[]
  /** Of what can be used; undefined when that is nothing. */
  readonly plan: Plan | undefined
}

/** Decodes and plans a text for a sample machine; pure, a few milliseconds for a usual context. */
export function analyzeContext(text: string): ContextAnalysis {
  // Nobody has made a mistake before the first letter.
  if (text.trim() === '') return { diagnostics: [], plan: undefined }
  const { plan, diagnostics } = planContext(decodeContext(text), SAMPLE_FACTS)
  return { plan, diagnostics: diagnostics.toSorted((a, b) => a.span.start.offset - b.span.start.offset) }
}

/** How many problems there are of each kind, in words. */
export function summarizeProblems(diagnostics: readonly Diagnostic[]): string {
  const errors = diagnostics.filter((diagnostic) => diagnostic.severity === 'error').length
  const warnings = diagnostics.filter((diagnostic) => diagnostic.severity === 'warning').length
  const notes = diagnostics.length - errors - warnings
  const parts = [
    errors > 0 ? formatCount(errors, 'error') : '',
    warnings > 0 ? formatCount(warnings, 'warning') : '',
    notes > 0 ? formatCount(notes, 'note') : '',
  ].filter((part) => part !== '')
  return parts.length === 0 ? 'No problems' : parts.join(', ')
}
