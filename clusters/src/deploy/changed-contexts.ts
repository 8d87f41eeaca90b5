import { readContextName } from '@muster/contexts/context/find-context.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'

/** Contexts of which two definitions name different versions for the same service, each pair once. */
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
