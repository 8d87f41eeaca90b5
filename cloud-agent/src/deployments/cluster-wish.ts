import { hash } from 'node:crypto'
import { movedGeneration } from '@muster/clusters/failover/hand-overs.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/deployments.ts'
import { placeName } from '../cloud/place-name.ts'
import type { ClusterWish, ServiceWish } from '../places/change-places.ts'
import type { MachineSize } from '../places/place.ts'
import { lastHandOver } from './changed-deployment.ts'
import type { Deployment } from './open-deployment.ts'

/** What the deployment of a cluster says about one service in this cloud; undefined when it has none here. */
export function machinesHere(
  { machines, cloud }: Pick<Deployment, 'machines' | 'cloud'>,
  service: string,
): DeployedMachines | undefined {
  return machines.find((one) => one.service === service && one.cloud === cloud)
}

/**
 * What a cluster wants of this cloud.
 *
 * @param flavors - of the cloud, as it offered them last; one that is missing there counts against no limit
 * @param hasSpot - whether the cloud has machines that it may take back
 * @param readyIn - how many machines of a service work in another cloud
 */
export function clusterWishOf(
  deployment: Deployment,
  { flavors, hasSpot }: { readonly flavors: readonly MachineSize[]; readonly hasSpot: boolean },
  readyIn: (service: string, cloud: string) => number,
): ClusterWish {
  const { cluster, cloud, definition } = deployment
  const isLeft = !deployment.isEnding && deployment.leaving.includes(cloud)
  const services = definition.services.map((service): ServiceWish => {
    const here = machinesHere(deployment, service.name)
    const flavor = here?.flavor ?? ''
    return {
      service: service.name,
      isFixed: service.kind !== 'scalable',
      isSingle: service.kind === 'singleton',
      // One without machines here stays in the list: those that it still has end after those that need them.
      count: deployment.isEnding ? 0 : (here?.count ?? 0),
      awaited: service.kind === 'scalable' ? awaitedElsewhere(deployment, service.name, readyIn) : 0,
      ...(hasMoved(deployment, service.name) ? { isMoving: !deployment.isEnding } : {}),
      ...(isLeft && service.kind === 'scalable' ? { isLeaving: true } : {}),
      firstGeneration: firstGeneration(deployment, service.name),
      dependsOn: service.dependsOn ?? [],
      build: here === undefined ? '' : buildOf(service, here),
      size: flavors.find((one) => one.flavor === flavor) ?? { flavor, cpus: 0, memoryMiB: 0 },
      ...(hasSpot && service.spot !== undefined ? { spot: service.spot } : {}),
    }
  })
  const drained = new Set(deployment.drained.map((slot) => placeName(cluster, slot)))
  return { cluster, cloud, services, drained }
}

/** Whether another cloud has the one machine of a service that was here. */
function hasMoved(deployment: Deployment, service: string): boolean {
  const here = machinesHere(deployment, service)
  return here?.leftIn !== undefined || (here?.count === 0 && lastHandOver(deployment, service) > 0)
}

/** Generations of the one machine of a service count over all clouds, also when nobody can be asked for the last one. */
export function firstGeneration(deployment: Deployment, service: string): number {
  return Math.max(movedGeneration(deployment.machines, service), lastHandOver(deployment, service))
}

/** How many machines of a service other clouds are to have, and have not yet. */
function awaitedElsewhere(
  { isEnding, machines, cloud: here }: Deployment,
  name: string,
  readyIn: (service: string, cloud: string) => number,
): number {
  if (isEnding) return 0
  return machines
    .filter(({ service, cloud }) => service === name && cloud !== here)
    .reduce((sum, { cloud, count }) => sum + Math.max(0, count - readyIn(name, cloud)), 0)
}

/** Machines of another build are replaced: a new context reaches those that run. */
function buildOf({ access }: ClusterService, { flavor, image }: DeployedMachines): string {
  return hash('sha256', JSON.stringify([flavor, image, access ?? 'private'])).slice(0, 16)
}
