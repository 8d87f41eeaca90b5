import { withExamples } from '../parameters/fill-in.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import { type Diagnostic, isError } from '../userdata/diagnostics/diagnostic.ts'
import type { ContextDocument } from '../userdata/document.ts'
import { planContext } from './plan-context.ts'

/** Why a value cannot be used. */
export interface UnusableReason {
  readonly message: string
  /** The next step. */
  readonly hint: string | undefined
}

/**
 * Finds parameter values that have the right type but make the plan skip something. For example, an invalid account
 * name would result in a machine without that account.
 *
 * Each value is tried alone, with examples for the others, so that the error can be attributed to its parameter.
 *
 * @returns the reasons, by parameter name
 */
export function findUnusableValues(
  document: ContextDocument,
  facts: InstanceFacts,
  given: ReadonlyMap<string, string>,
): ReadonlyMap<string, UnusableReason> {
  const errorsWith = (values?: ReadonlyMap<string, string>) =>
    planContext(document, facts, { parameters: withExamples(document, values) }).diagnostics.filter(isError)
  const locationOf = ({ code, span }: Diagnostic) => `${code} ${span.start.offset}`
  const always = new Set(errorsWith().map(locationOf))
  const reasons = new Map<string, UnusableReason>()
  for (const [name, value] of given) {
    const reason = errorsWith(new Map([[name, value]])).find((one) => !always.has(locationOf(one)))
    // Nothing has been left out yet, because the value can still be fixed.
    if (reason !== undefined)
      reasons.set(name, { message: reason.message.replace(/; it is left out$/, ''), hint: reason.hint })
  }
  return reasons
}
