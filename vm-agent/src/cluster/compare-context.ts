import { type PlaceholderSource, substituteValues } from '@muster/contexts/plan/placeholders.ts'
import type { InstanceFacts } from '@muster/contexts/resources/facts.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { SavedContext } from '../apply/state/saved-context.ts'

/** The machine's context, and the values it is waiting for. */
export interface Standing {
  readonly context: string
  /** Descriptions of the missing values. */
  readonly waitingFor: readonly string[]
}

/** Comparable fingerprints of the desired and the applied context, including their cluster values. */
export interface ContextComparison {
  /** Undefined while values are missing. */
  readonly desired: string | undefined
  readonly applied: string | undefined
  readonly standing: Standing | undefined
}

/** Compares the applied context with the cluster's current values. */
export function compareContext(
  standing: SavedContext,
  facts: InstanceFacts,
  source: PlaceholderSource,
): ContextComparison {
  const { values, waitingFor } = substituteValues(decodeContext(standing.text), facts, source)
  const { name, digest } = standing.context
  const isComplete = source.kind === 'cluster' && waitingFor.length === 0
  return {
    desired: isComplete ? fingerprintOf(standing, Object.fromEntries(values)) : undefined,
    applied: standing.values === undefined ? undefined : fingerprintOf(standing, standing.values),
    standing: { context: name === '' ? digest.slice(0, 12) : name, waitingFor },
  }
}

/** Returns a fingerprint of a context and its values. */
function fingerprintOf({ context }: SavedContext, values: Readonly<Record<string, string>>): string {
  const sorted = Object.entries(values).toSorted(([left], [right]) => (left < right ? -1 : 1))
  return JSON.stringify([context.digest, sorted])
}
