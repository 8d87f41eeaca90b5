import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { ScalableService } from './sight.ts'

const DEFAULT_IDLE_SECONDS = 300

/** The services of a definition whose machines come and go with the queue. */
export function scalableServices(services: readonly ClusterService[]): readonly ScalableService[] {
  return services
    .filter(({ kind }) => kind === 'scalable')
    .map(({ name, min = 0, max = Number.POSITIVE_INFINITY, flavor, slotsPerVm, idleSeconds, moveForPrice }) => {
      const slots = slotsPerVm ?? flavor?.cpus ?? 1
      return {
        name,
        min,
        max,
        slots,
        memoryMiB: flavor?.memoryMiB,
        idleMs: (idleSeconds ?? DEFAULT_IDLE_SECONDS) * 1000,
        ...(moveForPrice === true && { movesForPrice: true }),
      }
    })
}

/** The service with the smallest machines that have so many slots; undefined when none has. */
export function serviceForJob(services: readonly ScalableService[], slots: number): ScalableService | undefined {
  return services.filter((service) => service.slots >= slots && service.max > 0).toSorted(bySize)[0]
}

/** Orders services by the slots of their machines, then by their memory. */
export function bySize(one: ScalableService, other: ScalableService): number {
  return one.slots - other.slots || (one.memoryMiB ?? 0) - (other.memoryMiB ?? 0)
}

/** The service whose queue says how many workers there are; undefined without a queue that Muster sees. */
export function queueOwner(services: readonly ClusterService[]): ClusterService | undefined {
  return services.find(({ demand }) => demand !== undefined)
}

/** Whether workers come and go by themselves, with a queue or without one; else people say how many there are. */
export function isSelfScaling(services: readonly ClusterService[]): boolean {
  return queueOwner(services) !== undefined || services.some(({ vacuum }) => vacuum === true)
}
