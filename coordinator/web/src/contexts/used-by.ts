import { readContextName } from '@muster/contexts/context/find-context.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { type Context, machinesWith } from '@muster/protocol/wire/contexts/contexts.ts'

/**
 * Describes what uses a context: the user's paired machines and clusters, and the machines of those it is shared with.
 *
 * @returns an empty string if the context is unused
 */
export function formatUsedBy(
  context: Pick<Context, 'name' | 'owner' | 'uses' | 'othersMachineCount'>,
  clusters: readonly Pick<Cluster, 'name' | 'definition'>[],
): string {
  const machines = machinesWith(context)
  const { othersMachineCount = 0 } = context
  const names = clusters
    .filter(({ definition }) => definition.services.some((service) => isOf(context, service.context)))
    .map(({ name }) => name)
  const inClusters = names.length === 1 ? `cluster ${names[0]}` : formatCount(names.length, 'cluster')
  return [
    ...(machines === 0 ? [] : [formatCount(machines, 'machine')]),
    ...(names.length === 0 ? [] : [inClusters]),
    ...(othersMachineCount === 0 ? [] : [`${formatCount(othersMachineCount, 'machine')} of other users`]),
  ].join(', ')
}

function isOf({ name, owner }: Pick<Context, 'name' | 'owner'>, reference = ''): boolean {
  const named = readContextName(reference)
  return named?.name === name && named.owner === owner
}
