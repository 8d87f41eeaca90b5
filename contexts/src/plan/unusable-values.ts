import { withExamples } from '../parameters/fill-in.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import { type Diagnostic, isError } from '../userdata/diagnostic.ts'
import type { ContextDocument } from '../userdata/document.ts'
import { planContext } from './plan-context.ts'

/** Why a value cannot be used. */
export interface UnusableReason {
  readonly message: string
  /** The next step. */
  readonly hint: string | undefined
}

/**
 * Finds values that are of the right type, but make the context leave something out: a name that no account can have, for
 * example, which would end in a machine without that account.
 *
 * Each value is tried alone, with examples for the others, so that the reason belongs to this parameter.
 *
 * @returns the reasons, by name of the parameter
 */
export function findUnusableValues(
  document: ContextDocument,
  facts: InstanceFacts,
  given: ReadonlyMap<string, string>,
): ReadonlyMap<string, UnusableReason> {
  const errorsWith = (values?: ReadonlyMap<string, string>) =>
    planContext(document, facts, { parameters: withExamples(document, values) }).diagnostics.filter(isError)
  const placeOf = ({ code, span }: Diagnostic) => `${code} ${span.start.offset}`
  const always = new Set(errorsWith().map(placeOf))
  const reasons = new Map<string, UnusableReason>()
  for (const [name, value] of given) {
    const reason = errorsWith(new Map([[name, value]])).find((one) => !always.has(placeOf(one)))
    // Nothing is left out yet: the value can still be mended.
    if (reason !== undefined)
      reasons.set(name, { message: reason.message.replace(/; it is left out$/, ''), hint: reason.hint })
  }
  return reasons
}
