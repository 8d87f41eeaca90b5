import { readContextName } from '@muster/contexts/context/find-context.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'

/** The distinct pairs of context references where a service keeps its context but changes the version. */
export function changedContexts(
  before: ClusterDefinition,
  after: ClusterDefinition,
): readonly (readonly [before: string, after: string])[] {
  const pairs = after.services.flatMap(({ name, context: next }) => {
    const old = before.services.find((service) => service.name === name)?.context
    const [first, second] = [readContextName(old ?? ''), readContextName(next ?? '')]
    if (old === undefined || next === undefined || old === next || first === undefined || second === undefined)
      return []
    return referenceOf(first) === referenceOf(second) ? [[old, next] as const] : []
  })
  return [...new Map(pairs.map((pair) => [pair.join(' '), pair])).values()]
}
