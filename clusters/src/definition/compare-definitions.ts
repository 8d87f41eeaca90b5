import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { cloudFacts, clusterFacts, type DefinitionFact, serviceFacts } from './format-definition.ts'

/** A service, cloud or cluster-level setting that differs between two definitions. */
export interface DefinitionDifference {
  readonly change: 'added' | 'changed' | 'removed'
  /** For example `service worker`, `cloud north` or `cluster`. */
  readonly subject: string
  /** The subject's settings, or for a changed subject only those that differ: `Machines: 1 → 3`. */
  readonly details: readonly string[]
}

/** The settings of each subject in a definition. */
type Parts = ReadonlyMap<string, readonly DefinitionFact[]>

const NOTHING = 'none'

/**
 * Diffs two definitions. Added and changed subjects come first, in the order of the second definition, followed by
 * removed ones.
 */
export function compareDefinitions(
  first: ClusterDefinition,
  second: ClusterDefinition,
): readonly DefinitionDifference[] {
  const [before, after] = [partsOf(first), partsOf(second)]
  const present = [...after].flatMap(([subject, facts]): readonly DefinitionDifference[] => {
    const former = before.get(subject)
    if (former === undefined) return [{ change: 'added', subject, details: facts.map(formatFact) }]
    const details = changesOf(former, facts)
    return details.length === 0 ? [] : [{ change: 'changed', subject, details }]
  })
  const gone = [...before].flatMap(([subject, facts]): readonly DefinitionDifference[] =>
    after.has(subject) ? [] : [{ change: 'removed', subject, details: facts.map(formatFact) }],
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

function formatFact({ label, value }: DefinitionFact): string {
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
