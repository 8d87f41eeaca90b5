import type { Plan } from '@muster/contexts/plan/plan.ts'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { SAMPLE_FACTS } from '../plan/sample-facts.ts'

/** Result of analyzing a context with the same code that the agent and the CLI use. */
export interface ContextAnalysis {
  /** Errors, warnings and notes, sorted by position. */
  readonly diagnostics: readonly Diagnostic[]
  /** Plan for the valid parts of the text, or undefined if there are none. */
  readonly plan: Plan | undefined
}

/** Decodes and plans a text for a sample machine. It is pure and takes a few milliseconds for a typical context. */
export function analyzeContext(text: string): ContextAnalysis {
  // An empty editor is not an error.
  if (text.trim() === '') return { diagnostics: [], plan: undefined }
  const { plan, diagnostics } = planContext(decodeContext(text), SAMPLE_FACTS)
  return { plan, diagnostics: diagnostics.toSorted((a, b) => a.span.start.offset - b.span.start.offset) }
}

/** Formats the number of problems of each severity. */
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
