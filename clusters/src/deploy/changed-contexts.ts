import { readContextName } from '@muster/contexts/context/find-context.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'

/** The old and new reference of each context whose version changes between two definitions, without duplicates. */
export function changedContexts(
  before: ClusterDefinition,
  after: ClusterDefinition,
): readonly (readonly [before: string, after: string])[] {
  const pairs = after.services.flatMap(({ name, context: next }) => {
    const old = before.services.find((service) => service.name === name)?.context
    const [oldName, newName] = [readContextName(old ?? ''), readContextName(next ?? '')]
    if (old === undefined || next === undefined || old === next || oldName === undefined || newName === undefined)
      return []
    return referenceOf(oldName) === referenceOf(newName) ? [[old, next] as const] : []
  })
  return [...new Map(pairs.map((pair) => [pair.join(' '), pair])).values()]
}
