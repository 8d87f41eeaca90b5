import type { DeploymentPlan } from './plan-deployment.ts'

/** A service that no cloud of a plan can give a machine, and why: `meadow: no flavor has 4 processors`. */
export interface ImpossibleService {
  readonly service: string
  readonly reasons: readonly string[]
}

/**
 * Services that would never get a machine, although none is missing now: workers that follow a queue begin with none, and
 * nobody would notice before jobs wait in vain.
 */
export function impossibleServices({
  machines,
  missing,
}: Pick<DeploymentPlan, 'machines' | 'missing'>): readonly ImpossibleService[] {
  const services = Map.groupBy(machines, ({ service }) => service)
  return Array.from(services).flatMap(([service, places]) => {
    const isMissing = missing.some((one) => one.service === service)
    if (isMissing || places.some(({ flavor }) => flavor !== undefined)) return []
    return [
      {
        service,
        reasons: places.flatMap(({ cloud, reason }) => (reason === undefined ? [] : [`${cloud}: ${reason}`])),
      },
    ]
  })
}
