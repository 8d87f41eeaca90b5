import type { ScalableService } from '@muster/clusters/autoscaler/sight.ts'
import type { Farm } from '@muster/clusters/simulation/farm.ts'

/**
 * The rule of Kubernetes' Cluster Autoscaler, as a peer to compare with: machines for all that waits, less those on their
 * way; up to 15 minutes until one joins; 10 minutes without work, and without anything started, until one goes.
 */
export function createClusterAutoscaler(service: ScalableService, cloud: string) {
  let startedAt = Number.NEGATIVE_INFINITY
  return (farm: Farm) => {
    const coming = farm.machines.filter(({ joinsAt }) => joinsAt > farm.now).length
    const wanted = Math.ceil(farm.waitingSlots(service.name) / service.slots) - coming
    const count = Math.min(wanted, service.max - farm.machines.length)
    for (let index = 0; index < count; index += 1) farm.start(service, cloud)
    if (count > 0) startedAt = farm.now
    for (const machine of farm.machines) {
      const { idleSince = farm.now, joinsAt, askedAt } = machine
      const isLost = joinsAt > farm.now && farm.now - askedAt > 900_000
      const isIdle = farm.now - idleSince > 600_000 && farm.now - startedAt > 600_000
      if (isLost || isIdle) farm.end(machine)
    }
    return 10_000
  }
}
