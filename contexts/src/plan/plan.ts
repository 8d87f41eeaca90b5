import type { Resource } from '../resources/resource.ts'
import type { Diagnostic } from '../userdata/diagnostic.ts'

/** Wanted resources of one context for one machine, in the order in which they are to be applied. */
export interface Plan {
  /** SHA-256 of the context text, hex: scripts and commands run once for each. */
  readonly contextDigest: string
  readonly resources: readonly Resource[]
}

/**
 * A plan of all that can be used, or none when that is nothing, with all problems of decoding, selection, plugins and
 * conflicts: each error stands for something that the plan lacks.
 */
export interface PlanResult {
  readonly plan: Plan | undefined
  readonly diagnostics: readonly Diagnostic[]
  /** Values that the cluster does not know yet, in words. While there is one, the plan only joins the cluster. */
  readonly waitingFor: readonly string[]
  /** Values that were put in for placeholders, by name. */
  readonly values: ReadonlyMap<string, string>
}
