import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { Deployment, NeededMachines } from '@muster/protocol/wire/deployments.ts'

/**
 * What is needed in all clouds together, one for each service that scales by itself. The reasons are the newest of its queue,
 * and what agents hold back comes first among the obstacles; without a queue, each cloud has its own.
 */
export function neededMachines(
  { clouds }: Pick<Deployment, 'clouds'>,
  services: readonly ClusterService[],
): readonly NeededMachines[] {
  const isVacuum = (service: string) => services.find(({ name }) => name === service)?.vacuum === true
  const latestFirst = clouds.toSorted((one, other) => Date.parse(other.seenAt ?? '') - Date.parse(one.seenAt ?? ''))
  const told = latestFirst.flatMap(({ name, needed = [] }) =>
    needed.map((one) => (isVacuum(one.service) ? { ...one, why: one.why.map((why) => `${name}: ${why}`) } : one)),
  )
  return Array.from(
    Map.groupBy(told, ({ service }) => service),
    ([service, all]) => ({
      service,
      count: all.reduce((sum, { count }) => sum + count, 0),
      why: isVacuum(service)
        ? all.flatMap(({ why }) => why).sort()
        : withHolds(all[0]?.why ?? [], holdsOf(clouds, service)),
    }),
  )
}

function holdsOf(clouds: Deployment['clouds'], service: string): readonly string[] {
  return clouds.flatMap(({ name, needed = [] }) => {
    const hold = needed.find((one) => one.service === service)?.hold
    return hold === undefined ? [] : [`${name}: ${hold}`]
  })
}

function withHolds([need, ...obstacles]: readonly string[], holds: readonly string[]): string[] {
  return need === undefined ? [] : [need, ...new Set([...holds, ...obstacles])]
}
