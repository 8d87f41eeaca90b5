import type { DeploymentPlan } from './plan-deployment.ts'

/**
 * A service for which no cloud has a matching flavor and image, with reasons such as `meadow: no flavor has 4
 * CPUs`.
 */
export interface ImpossibleService {
  readonly service: string
  readonly reasons: readonly string[]
}

/**
 * Finds services that could never get a machine even though the plan can be deployed. Autoscaled services start with 0
 * machines, so the problem would otherwise go unnoticed until jobs are stuck.
 */
export function impossibleServices({
  machines,
  missing,
}: Pick<DeploymentPlan, 'machines' | 'missing'>): readonly ImpossibleService[] {
  const services = Map.groupBy(machines, ({ service }) => service)
  return Array.from(services).flatMap(([service, allocations]) => {
    const isMissing = missing.some((shortfall) => shortfall.service === service)
    if (isMissing || allocations.some(({ flavor }) => flavor !== undefined)) return []
    return [
      {
        service,
        reasons: allocations.flatMap(({ cloud, reason }) => (reason === undefined ? [] : [`${cloud}: ${reason}`])),
      },
    ]
  })
}
