import { didYouMean } from '@muster/contexts/userdata/diagnostics/suggest.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { machineName } from '../definition/slots.ts'
import { DeployError } from '../planning/deploy-error.ts'

/** A machine and its cloud. */
export interface FoundMachine {
  readonly cloud: DeployedCloud
  readonly machine: MachineReport
}

/** The machines to drain or resume. */
export interface DrainRequest {
  /** `SERVICE-SLOT` or `SERVICE-SLOT@CLOUD`. */
  readonly machines: readonly string[]
  readonly isDrained: boolean
}

/**
 * Finds a machine by name. If a slot has several generations, returns the newest.
 *
 * @param reference - `SERVICE-SLOT`, with `@CLOUD` if several clouds have a machine of that name
 * @throws {DeployError} no-such-machine, ambiguous-machine
 */
export function findMachine({ clouds }: Pick<Deployment, 'clouds'>, reference: string): FoundMachine {
  const [name = '', cloudName] = reference.split('@')
  const allMachines = clouds.flatMap((cloud) => cloud.machines.map((machine) => ({ cloud, machine })))
  const matches = allMachines.filter(
    ({ cloud, machine }) => machineName(machine) === name && (cloudName === undefined || cloud.name === cloudName),
  )
  const cloudNames = [...new Set(matches.map(({ cloud }) => cloud.name))]
  if (cloudNames.length > 1) {
    throw new DeployError('ambiguous-machine', `Several clouds have a machine named "${name}"`, {
      hint: `Use ${cloudNames.map((cloud) => `${name}@${cloud}`).join(' or ')}.`,
    })
  }
  const [newest] = matches.toSorted((left, right) => right.machine.generation - left.machine.generation)
  if (newest !== undefined) return newest
  const names = allMachines.map(
    ({ cloud, machine }) => machineName(machine) + (cloudName === undefined ? '' : `@${cloud.name}`),
  )
  throw new DeployError('no-such-machine', `The cluster has no machine "${reference}"`, {
    hint: didYouMean(reference, names) ?? 'List the machines with "muster cluster show".',
  })
}

/**
 * The full list of drained machines after applying a request.
 *
 * @throws {DeployError} no-such-machine, ambiguous-machine, cluster-ending, machine-leaving
 */
export function drainedMachinesAfter(deployment: Deployment, { machines, isDrained }: DrainRequest): ClusterSlot[] {
  const slots = machines.map((name) => slotOf(deployment, name))
  const otherDrainedSlots = (deployment.drained ?? []).filter(
    (drainedSlot) => !slots.some((slot) => isSameSlot(drainedSlot, slot)),
  )
  return isDrained ? [...otherDrainedSlots, ...slots] : otherDrainedSlots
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
      `${name} is about to be deleted: ${machine.reason ?? 'it is no longer needed'}`,
      {
        hint: 'To keep it, raise the number of machines: muster cluster scale.',
      },
    )
  }
  return { service, cloud: cloud.name, slot, generation }
}

function isSameSlot(left: ClusterSlot, right: ClusterSlot): boolean {
  return left.service === right.service && left.cloud === right.cloud && left.slot === right.slot
}
