import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines, Failover } from '@muster/protocol/wire/clusters/deployments.ts'
import { withFormerClouds, withPerCloudServices } from './single-instance.ts'

/*
 * Failover: when a cloud has no capacity for the machine of a single-instance service, its agent passes the service to
 * another cloud, even if the coordinator is down. The machine's generation increases across all clouds, so comparing
 * generations shows whether a failover or a deployment is newer.
 */

/** The parts of a deployment that failovers depend on. */
interface Placement {
  readonly definition: Pick<ClusterDefinition, 'clouds' | 'services'>
  readonly machines: readonly DeployedMachines[]
}

/** Generation numbers reserved per revision. A slot never uses this many between two deployments that move it. */
const GENERATIONS_PER_MOVE = 1000

/** The base generation of a machine that this revision moved to another cloud. Its replacements start above it. */
export function generationOfMove(revision: number): number {
  return revision * GENERATIONS_PER_MOVE
}

/** The base generation from the last revision that moved this service; 0 if it was never moved. */
export function movedGeneration(machines: readonly DeployedMachines[], service: string): number {
  const serviceEntries = machines.filter((entry) => entry.service === service)
  return generationOfMove(Math.max(0, ...serviceEntries.map(({ leftIn = 0 }) => leftIn)))
}

/**
 * Applies the agents' failovers to a deployment's machines. A failover is valid if it is newer than the deployment and
 * was signed by the cloud that had the machine. If the deployment is newer but does not account for the failover, the
 * cloud that received the machine is marked with `leftIn` and must release it.
 */
export function applyFailovers(
  { definition, machines }: Placement,
  failovers: readonly Failover[],
): readonly DeployedMachines[] {
  const oldestFirst = failovers.toSorted((left, right) => left.generation - right.generation)
  const services = new Set(oldestFirst.map(({ service }) => service))
  return [...services].reduce((placed, service) => {
    const baseGeneration = movedGeneration(machines, service)
    const serviceFailovers = oldestFirst.filter((failover) => failover.service === service)
    const last = serviceFailovers.findLast(({ generation }) => generation <= baseGeneration)
    const marked = last === undefined ? placed : withFormerHolder(placed, last)
    return serviceFailovers
      .filter(({ generation }) => generation > baseGeneration)
      .reduce((before, failover) => applyFailover({ definition, machines: before }, failover), marked)
  }, machines)
}

/**
 * The machines for the next revision, with all failovers applied. Returns the same array if nothing has moved.
 *
 * @param before - the running revision
 */
export function currentMachines(
  before: Placement & { readonly revision: number },
  failovers: readonly Failover[],
): readonly DeployedMachines[] {
  const updated = applyFailovers(before, failovers)
  const isMoved = updated.some(({ count }, index) => count !== before.machines[index]?.count)
  return isMoved ? withFormerClouds(before, updated) : before.machines
}

/** Whether the deployment already includes this failover or a later move, so the failover can be discarded. */
export function isFailoverSettled(machines: readonly DeployedMachines[], failover: Failover): boolean {
  const isSuperseded = failover.generation <= movedGeneration(machines, failover.service)
  return isSuperseded && withFormerHolder(machines, failover) === machines
}

function applyFailover(
  { definition, machines }: Placement,
  { by, service, cloud }: Failover,
): readonly DeployedMachines[] {
  const isTarget = (entry: DeployedMachines) => entry.service === service && entry.cloud === cloud
  const holder = machines.find((entry) => entry.service === service && entry.count > 0)
  const agents = definition.clouds.find(({ name }) => name === holder?.cloud)?.agents ?? []
  if (!agents.some(({ peer }) => peer === by) || !machines.some(isTarget)) return machines
  return withPerCloudServices(definition, machines, cloud).map((entry) => {
    if (entry.service !== service) return entry
    const { leftIn: _leftIn, isLost: _isLost, ...rest } = entry
    if (isTarget(entry)) return { ...rest, count: 1 }
    // All other clouds released the machine before it started here, so their `leftIn` can be cleared.
    return entry.isLost === true ? { ...entry, count: 0 } : { ...rest, count: 0 }
  })
}

function withFormerHolder(
  machines: readonly DeployedMachines[],
  { service, cloud, generation }: Failover,
): readonly DeployedMachines[] {
  const holder = machines.find((entry) => entry.service === service && entry.cloud === cloud)
  const isRecorded = holder === undefined || holder.count > 0 || generationOfMove(holder.leftIn ?? 0) >= generation
  if (isRecorded) return machines
  const leftIn = movedGeneration(machines, service) / GENERATIONS_PER_MOVE
  return machines.map((entry) => (entry === holder ? { ...entry, leftIn } : entry))
}
