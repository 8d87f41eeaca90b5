import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines, Failover } from '@muster/protocol/wire/clusters/deployments.ts'
import { withFormerClouds, withServicesOfCloud } from './single-instance.ts'

/*
 * Failover: when a cloud has no capacity for the machine of a single-instance service, its agent passes the service to
 * another cloud, even if the coordinator is down. That machine's generation counts across all clouds, so it determines
 * which is newer: an agent's failover or a deployment.
 */

/** The parts of a deployment that failovers depend on. */
interface Placed {
  readonly definition: Pick<ClusterDefinition, 'clouds' | 'services'>
  readonly machines: readonly DeployedMachines[]
}

/** Generations reserved per revision: more than a slot ever uses between two deployments that move it. */
const GENERATIONS_PER_MOVE = 1000

/** The base generation of a machine that this revision moved to another cloud. Its replacements start above it. */
export function generationOfMove(revision: number): number {
  return revision * GENERATIONS_PER_MOVE
}

/** The base generation from the last revision that moved this service; 0 if it was never moved. */
export function movedGeneration(machines: readonly DeployedMachines[], service: string): number {
  const own = machines.filter((one) => one.service === service)
  return generationOfMove(Math.max(0, ...own.map(({ leftIn = 0 }) => leftIn)))
}

/**
 * Applies the agents' failovers to a deployment's machines. A failover is valid if it is newer than the deployment and
 * was signed by the cloud that had the machine. If the deployment is newer but was made without knowledge of the
 * failover, the cloud that received the machine is marked as having to release it.
 */
export function applyFailovers(
  { definition, machines }: Placed,
  failovers: readonly Failover[],
): readonly DeployedMachines[] {
  const inOrder = failovers.toSorted((one, other) => one.generation - other.generation)
  const services = new Set(inOrder.map(({ service }) => service))
  return [...services].reduce((placed, service) => {
    const moved = movedGeneration(machines, service)
    const own = inOrder.filter((one) => one.service === service)
    const last = own.findLast(({ generation }) => generation <= moved)
    const marked = last === undefined ? placed : withFormerHolder(placed, last)
    return own
      .filter(({ generation }) => generation > moved)
      .reduce((before, one) => applyFailover({ definition, machines: before }, one), marked)
  }, machines)
}

/**
 * The machines for the next revision, with all failovers applied. Returns the same array if nothing has moved.
 *
 * @param before - the running revision
 */
export function currentMachines(
  before: Placed & { readonly revision: number },
  failovers: readonly Failover[],
): readonly DeployedMachines[] {
  const now = applyFailovers(before, failovers)
  const isMoved = now.some(({ count }, index) => count !== before.machines[index]?.count)
  return isMoved ? withFormerClouds(before, now) : before.machines
}

/** Whether the deployment already accounts for this failover (or a later one), so the failover can be discarded. */
export function isSettled(machines: readonly DeployedMachines[], failover: Failover): boolean {
  const isLater = failover.generation <= movedGeneration(machines, failover.service)
  return isLater && withFormerHolder(machines, failover) === machines
}

function applyFailover(
  { definition, machines }: Placed,
  { by, service, cloud }: Failover,
): readonly DeployedMachines[] {
  const isTarget = (one: DeployedMachines) => one.service === service && one.cloud === cloud
  const holder = machines.find((one) => one.service === service && one.count > 0)
  const agents = definition.clouds.find(({ name }) => name === holder?.cloud)?.agents ?? []
  if (!agents.some(({ peer }) => peer === by) || !machines.some(isTarget)) return machines
  return withServicesOfCloud(definition, machines, cloud).map((one) => {
    if (one.service !== service) return one
    const { leftIn: _leftIn, isLost: _isLost, ...rest } = one
    if (isTarget(one)) return { ...rest, count: 1 }
    // All other clouds released the machine before it started here, so their `leftIn` can be cleared.
    return one.isLost === true ? { ...one, count: 0 } : { ...rest, count: 0 }
  })
}

function withFormerHolder(
  machines: readonly DeployedMachines[],
  { service, cloud, generation }: Failover,
): readonly DeployedMachines[] {
  const holder = machines.find((one) => one.service === service && one.cloud === cloud)
  const isKnown = holder === undefined || holder.count > 0 || generationOfMove(holder.leftIn ?? 0) >= generation
  if (isKnown) return machines
  const leftIn = movedGeneration(machines, service) / GENERATIONS_PER_MOVE
  return machines.map((one) => (one === holder ? { ...one, leftIn } : one))
}
