import { didYouMean } from '@muster/contexts/userdata/suggest.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters.ts'
import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/deployments.ts'
import { machineName } from '../definition/slots.ts'
import { reviseDeployment } from '../deploy/revise-deployment.ts'
import { DeployError } from '../planning/deploy-error.ts'

/** A machine, and the cloud in which it is. */
export interface FoundMachine {
  readonly cloud: DeployedCloud
  readonly machine: MachineReport
}

/** Which machines are to be drained, or to work again. */
export interface DrainWish {
  /** `SERVICE-SLOT` or `SERVICE-SLOT@CLOUD`. */
  readonly machines: readonly string[]
  readonly isDrained: boolean
}

/**
 * Finds the machine that has a place, not one that leaves it.
 *
 * @param wanted - `SERVICE-SLOT`, with `@CLOUD` where several clouds have such a machine
 * @throws {DeployError} no-such-machine, ambiguous-machine
 */
export function findMachine({ clouds }: Pick<Deployment, 'clouds'>, wanted: string): FoundMachine {
  const [name = '', cloudName] = wanted.split('@')
  const all = clouds.flatMap((cloud) => cloud.machines.map((machine) => ({ cloud, machine })))
  const found = all.filter(
    ({ cloud, machine }) => machineName(machine) === name && (cloudName === undefined || cloud.name === cloudName),
  )
  const places = [...new Set(found.map(({ cloud }) => cloud.name))]
  if (places.length > 1) {
    throw new DeployError('ambiguous-machine', `Several clouds have a machine "${name}"`, {
      hint: `Write ${places.map((place) => `${name}@${place}`).join(' or ')}.`,
    })
  }
  const [newest] = found.toSorted((left, right) => right.machine.generation - left.machine.generation)
  if (newest !== undefined) return newest
  const names = all.map(
    ({ cloud, machine }) => machineName(machine) + (cloudName === undefined ? '' : `@${cloud.name}`),
  )
  throw new DeployError('no-such-machine', `The cluster has no machine "${wanted}"`, {
    hint: didYouMean(wanted, names) ?? 'See them with "muster cluster show".',
  })
}

/**
 * Has machines drained, or resumed; all others stay as they are. Somebody who changes the cluster at the same time is no
 * obstacle.
 *
 * @throws {DeployError} no-such-machine, ambiguous-machine, cluster-ending, machine-leaving - before anything has changed
 */
export async function drainMachines(
  api: ApiClient,
  clusterId: string,
  wish: DrainWish,
  options: CallOptions,
): Promise<Deployment> {
  return await reviseDeployment(api, clusterId, (seen) => ({ drained: drainedAfter(seen, wish) }), options)
}

/**
 * All machines that are drained once a wish is fulfilled.
 *
 * @throws {DeployError} no-such-machine, ambiguous-machine, cluster-ending, machine-leaving
 */
export function drainedAfter(deployment: Deployment, { machines, isDrained }: DrainWish): ClusterSlot[] {
  const slots = machines.map((name) => slotOf(deployment, name))
  const others = (deployment.drained ?? []).filter((one) => !slots.some((slot) => isSame(one, slot)))
  return isDrained ? [...others, ...slots] : others
}

function slotOf(deployment: Deployment, name: string): ClusterSlot {
  if (deployment.state !== 'running') {
    throw new DeployError('cluster-ending', 'The machines of this cluster are being deleted')
  }
  const { cloud, machine } = findMachine(deployment, name)
  const { service, slot, generation, phase } = machine
  if (phase === 'draining' || phase === 'deleting') {
    throw new DeployError(
      'machine-leaving',
      `${name} is to be deleted: ${machine.reason ?? 'it is no longer needed'}`,
      {
        hint: 'To keep it, raise the number of machines: muster cluster scale.',
      },
    )
  }
  return { service, cloud: cloud.name, slot, generation }
}

function isSame(one: ClusterSlot, other: ClusterSlot): boolean {
  return one.service === other.service && one.cloud === other.cloud && one.slot === other.slot
}
