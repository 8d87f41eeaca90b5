import { isSingletonService } from '@muster/clusters/planning/singletons.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'

/** A singleton machine in a cloud whose agent is offline. */
export interface SilentMachine {
  readonly service: string
  readonly cloud: string
}

/** Returns the singleton machines that may still be running in an offline cloud and could be replaced in another. */
export function silentMachines(
  { services }: Pick<ClusterDefinition, 'services'>,
  { machines, clouds }: Pick<Deployment, 'machines' | 'clouds'>,
): readonly SilentMachine[] {
  const silent = new Set(clouds.filter(({ isOnline }) => !isOnline).map(({ name }) => name))
  const movable = services.filter((service) => isSingletonService(service) && service.volumes === undefined)
  return movable.flatMap(({ name }) => {
    const own = machines.filter(({ service }) => service === name)
    const mayRun = own.filter(({ count, leftIn, isLost }) => count > 0 || (leftIn !== undefined && isLost !== true))
    const unknown = mayRun.filter(({ cloud }) => silent.has(cloud))
    return own.length < 2 ? [] : unknown.map(({ cloud }) => ({ service: name, cloud }))
  })
}
