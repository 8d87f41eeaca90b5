import { type PlaceholderSource, placeValues } from '@muster/contexts/plan/placeholders.ts'
import type { InstanceFacts } from '@muster/contexts/resources/facts.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { StandingContext } from '../apply/standing-context.ts'

/** The context of the machine, and the values that it waits for. */
export interface Standing {
  readonly context: string
  /** In words; empty: nothing. */
  readonly waitingFor: readonly string[]
}

/** What the machine should have from its cluster, and what it has; marks that are equal for the same. */
export interface Look {
  /** Undefined while values are missing. */
  readonly wanted: string | undefined
  readonly applied: string | undefined
  readonly standing: Standing | undefined
}

/** Compares the context with the values that the cluster gives now. */
export function lookAtContext(standing: StandingContext, facts: InstanceFacts, source: PlaceholderSource): Look {
  const { values, waitingFor } = placeValues(decodeContext(standing.text), facts, source)
  const { name, digest } = standing.context
  const isComplete = source.kind === 'cluster' && waitingFor.length === 0
  return {
    wanted: isComplete ? markOf(standing, Object.fromEntries(values)) : undefined,
    applied: standing.values === undefined ? undefined : markOf(standing, standing.values),
    standing: { context: name === '' ? digest.slice(0, 12) : name, waitingFor },
  }
}

/** Tells context and values from others. */
function markOf({ context }: StandingContext, values: Readonly<Record<string, string>>): string {
  const sorted = Object.entries(values).toSorted(([left], [right]) => (left < right ? -1 : 1))
  return JSON.stringify([context.digest, sorted])
}
