import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment, NeededMachines } from '@muster/protocol/wire/clusters/deployments.ts'

/**
 * Sums the desired count of each autoscaled service over all clouds. With a queue, the reasons come from the most
 * recent report, and agents' launch blocks are listed first among the obstacles. In vacuum mode, each cloud contributes
 * its own reasons.
 */
export function neededMachines(
  { clouds }: Pick<Deployment, 'clouds'>,
  services: readonly ClusterService[],
): readonly NeededMachines[] {
  const isVacuum = (service: string) => services.find(({ name }) => name === service)?.vacuum === true
  const latestFirst = clouds.toSorted((left, right) => Date.parse(right.seenAt ?? '') - Date.parse(left.seenAt ?? ''))
  const reported = latestFirst.flatMap(({ name, needed = [] }) =>
    needed.map((entry) =>
      isVacuum(entry.service) ? { ...entry, why: entry.why.map((why) => `${name}: ${why}`) } : entry,
    ),
  )
  return Array.from(
    Map.groupBy(reported, ({ service }) => service),
    ([service, reports]) => ({
      service,
      count: reports.reduce((sum, { count }) => sum + count, 0),
      why: isVacuum(service)
        ? reports.flatMap(({ why }) => why).sort()
        : withLaunchBlocks(reports[0]?.why ?? [], launchBlocksOf(clouds, service)),
    }),
  )
}

function launchBlocksOf(clouds: Deployment['clouds'], service: string): readonly string[] {
  return clouds.flatMap(({ name, needed = [] }) => {
    const blockedReason = needed.find((entry) => entry.service === service)?.blockedReason
    return blockedReason === undefined ? [] : [`${name}: ${blockedReason}`]
  })
}

function withLaunchBlocks([need, ...obstacles]: readonly string[], blocks: readonly string[]): string[] {
  return need === undefined ? [] : [need, ...new Set([...blocks, ...obstacles])]
}
