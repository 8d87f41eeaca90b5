import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines, HandOver } from '@muster/protocol/wire/deployments.ts'
import { withFormerClouds, withServicesOfCloud } from './one-machine.ts'

/*
 * An agent whose cloud has no room for the one machine of a service gives it to another cloud, also while there is no
 * coordinator. Generations of such a machine count over all clouds, so they say which word is the latest: that of an
 * agent, or a deployment.
 */

/** A deployment as far as hand-overs change it. */
interface Placed {
  readonly definition: Pick<ClusterDefinition, 'clouds' | 'services'>
  readonly machines: readonly DeployedMachines[]
}

/** More than a place ever has between two deployments that move it. */
const GENERATIONS_PER_MOVE = 1000

/** Machines begin above this generation once a revision has moved them to another cloud. */
export function generationOfMove(revision: number): number {
  return revision * GENERATIONS_PER_MOVE
}

/** The same for the last such revision; 0 for a service that was never moved. */
export function movedGeneration(machines: readonly DeployedMachines[], service: string): number {
  const own = machines.filter((one) => one.service === service)
  return generationOfMove(Math.max(0, ...own.map(({ leftIn = 0 }) => leftIn)))
}

/**
 * The machines of a deployment after what agents have handed over. A hand-over counts when it is later than the deployment, and
 * comes from the cloud that had the machine. When the deployment is later, and was made by somebody who did not know of it, the
 * cloud that got the machine is marked as one that has to let go of it.
 */
export function withHandOvers(
  { definition, machines }: Placed,
  handOvers: readonly HandOver[],
): readonly DeployedMachines[] {
  const inOrder = handOvers.toSorted((one, other) => one.generation - other.generation)
  const services = new Set(inOrder.map(({ service }) => service))
  return [...services].reduce((placed, service) => {
    const moved = movedGeneration(machines, service)
    const own = inOrder.filter((one) => one.service === service)
    const last = own.findLast(({ generation }) => generation <= moved)
    const marked = last === undefined ? placed : withFormerHolder(placed, last)
    return own
      .filter(({ generation }) => generation > moved)
      .reduce((before, one) => handedOver({ definition, machines: before }, one), marked)
  }, machines)
}

/**
 * The machines of the next revision, so that it says where agents have them now; the same ones when nothing has moved.
 *
 * @param before - the revision that runs
 */
export function machinesNow(
  before: Placed & { readonly revision: number },
  handOvers: readonly HandOver[],
): readonly DeployedMachines[] {
  const now = withHandOvers(before, handOvers)
  const isMoved = now.some(({ count }, index) => count !== before.machines[index]?.count)
  return isMoved ? withFormerClouds(before, now) : before.machines
}

/** Whether a deployment was made by somebody who knew of a hand-over, or of a later one: then it says all that matters. */
export function isSettled(machines: readonly DeployedMachines[], handOver: HandOver): boolean {
  const isLater = handOver.generation <= movedGeneration(machines, handOver.service)
  return isLater && withFormerHolder(machines, handOver) === machines
}

function handedOver({ definition, machines }: Placed, { by, service, cloud }: HandOver): readonly DeployedMachines[] {
  const isPlace = (one: DeployedMachines) => one.service === service && one.cloud === cloud
  const holder = machines.find((one) => one.service === service && one.count > 0)
  const agents = definition.clouds.find(({ name }) => name === holder?.cloud)?.agents ?? []
  if (!agents.some(({ peer }) => peer === by) || !machines.some(isPlace)) return machines
  return withServicesOfCloud(definition, machines, cloud).map((one) => {
    if (one.service !== service) return one
    const { leftIn: _leftIn, isLost: _isLost, ...rest } = one
    if (isPlace(one)) return { ...rest, count: 1 }
    // All other clouds had let go of it before it was there.
    return one.isLost === true ? { ...one, count: 0 } : { ...rest, count: 0 }
  })
}

function withFormerHolder(
  machines: readonly DeployedMachines[],
  { service, cloud, generation }: HandOver,
): readonly DeployedMachines[] {
  const holder = machines.find((one) => one.service === service && one.cloud === cloud)
  const isKnown = holder === undefined || holder.count > 0 || generationOfMove(holder.leftIn ?? 0) >= generation
  if (isKnown) return machines
  const leftIn = movedGeneration(machines, service) / GENERATIONS_PER_MOVE
  return machines.map((one) => (one === holder ? { ...one, leftIn } : one))
}
