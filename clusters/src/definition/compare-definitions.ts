import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { cloudFacts, clusterFacts, type DefinitionFact, serviceFacts } from './definition-facts.ts'

/** A service or cloud that another version of a definition has not, or has otherwise. */
export interface DefinitionDifference {
  readonly change: 'added' | 'changed' | 'removed'
  /** `service worker`, `cloud north`, or `cluster` */
  readonly subject: string
  /** What it says; of a changed one, what differs: `Machines: 1 → 3`. */
  readonly details: readonly string[]
}

/** Something in a definition that has a name, and what is said of it. */
type Parts = ReadonlyMap<string, readonly DefinitionFact[]>

const NOTHING = 'none'

/** Compares what clusters of two definitions would be: first what is new or different, in the order of the second, then what is gone. */
export function compareDefinitions(
  first: ClusterDefinition,
  second: ClusterDefinition,
): readonly DefinitionDifference[] {
  const [before, after] = [partsOf(first), partsOf(second)]
  const present = [...after].flatMap(([subject, facts]): readonly DefinitionDifference[] => {
    const former = before.get(subject)
    if (former === undefined) return [{ change: 'added', subject, details: facts.map(factWords) }]
    const details = changesOf(former, facts)
    return details.length === 0 ? [] : [{ change: 'changed', subject, details }]
  })
  const gone = [...before].flatMap(([subject, facts]): readonly DefinitionDifference[] =>
    after.has(subject) ? [] : [{ change: 'removed', subject, details: facts.map(factWords) }],
  )
  return [...present, ...gone]
}

function partsOf(definition: ClusterDefinition): Parts {
  return new Map([
    ...definition.services.map((service) => [`service ${service.name}`, serviceFacts(service)] as const),
    ...definition.clouds.map((cloud) => [`cloud ${cloud.name}`, cloudFacts(cloud)] as const),
    ['cluster', clusterFacts(definition)],
  ])
}

function factWords({ label, value }: DefinitionFact): string {
  return `${label}: ${value}`
}

function changesOf(before: readonly DefinitionFact[], after: readonly DefinitionFact[]): readonly string[] {
  const valueIn = (facts: readonly DefinitionFact[], label: string) =>
    facts.find((fact) => fact.label === label)?.value ?? NOTHING
  const labels = new Set([...after, ...before].map(({ label }) => label))
  return [...labels].flatMap((label) => {
    const [old, next] = [valueIn(before, label), valueIn(after, label)]
    return old === next ? [] : [`${label}: ${old} → ${next}`]
  })
}
