import type { ScalableService } from '@muster/clusters/definition/scalable-services.ts'
import type { SimulatedCluster } from './engine/simulated-cluster.ts'

/**
 * The Kubernetes Cluster Autoscaler's policy, as a baseline. It launches machines for all pending jobs, minus those
 * provisioning, allows 15 minutes to join, and removes a machine after 10 minutes without work and without any
 * scale-up.
 */
export function createClusterAutoscaler(service: ScalableService, cloud: string) {
  let startedAt = Number.NEGATIVE_INFINITY
  return (cluster: SimulatedCluster) => {
    const coming = cluster.machines.filter(({ joinsAt }) => joinsAt > cluster.now).length
    const desired = Math.ceil(cluster.waitingSlots(service.name) / service.slots) - coming
    const count = Math.min(desired, service.max - cluster.machines.length)
    for (let index = 0; index < count; index += 1) cluster.start(service, cloud)
    if (count > 0) startedAt = cluster.now
    for (const machine of cluster.machines) {
      const { idleSince = cluster.now, joinsAt, requestedAt } = machine
      const isLost = joinsAt > cluster.now && cluster.now - requestedAt > 900_000
      const isIdle = cluster.now - idleSince > 600_000 && cluster.now - startedAt > 600_000
      if (isLost || isIdle) cluster.end(machine)
    }
    return 10_000
  }
}
