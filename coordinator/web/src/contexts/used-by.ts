import { readContextName } from '@muster/contexts/context/find-context.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { type Context, machinesWith } from '@muster/protocol/wire/contexts/contexts.ts'

/**
 * Describes what uses a context: paired machines and clusters. Cluster machines are not counted, because their number
 * changes with load.
 *
 * @returns an empty string if the context is unused
 */
export function formatUsedBy(
  context: Pick<Context, 'name' | 'owner' | 'uses'>,
  clusters: readonly Pick<Cluster, 'name' | 'definition'>[],
): string {
  const machines = machinesWith(context)
  const names = clusters
    .filter(({ definition }) => definition.services.some((service) => isOf(context, service.context)))
    .map(({ name }) => name)
  const inClusters = names.length === 1 ? `cluster ${names[0]}` : formatCount(names.length, 'cluster')
  return [
    ...(machines === 0 ? [] : [formatCount(machines, 'machine')]),
    ...(names.length === 0 ? [] : [inClusters]),
  ].join(', ')
}

function isOf({ name, owner }: Pick<Context, 'name' | 'owner'>, reference = ''): boolean {
  const named = readContextName(reference)
  return named?.name === name && named.owner === owner
}
