import type { ClusterDefinition, ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import type {
  DeployedCloud,
  DeployedMachines,
  Deployment,
  MachineReport,
  ReplacedMachine,
} from '@muster/protocol/wire/clusters/deployments.ts'
import { isOverflowCloud } from '../definition/cloud-phase.ts'
import { formatMachineNames, isSameMachine } from '../definition/slots.ts'
import { isStateful } from '../definition/stateful.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { replaceLostMachine } from '../planning/singletons.ts'

/*
 * Predicts which disks a change destroys, so that the owner can confirm that. The cloud agents enforce the rule
 * themselves: a machine that is missing here is stopped or left running, never deleted.
 */

/** A machine whose data a change destroys or stops protecting. */
export interface DataLoss {
  /** The machine's name. */
  readonly name: string
  readonly machine: ClusterSlot
  /**
   * - `deleted`: the machine is deleted and gets no replacement
   * - `replaced`: it is replaced in the same cloud
   * - `moved`: it is replaced in another cloud
   * - `unprotected`: its service becomes stateless, so it may be deleted at any time from now on
   */
  readonly cause: 'deleted' | 'replaced' | 'moved' | 'unprotected'
}

/** The machines that a cluster's agents report. */
export interface ReportedMachines {
  readonly clouds: readonly Pick<DeployedCloud, 'name' | 'machines'>[]
}

/** A definition, and the machines that are deployed for it. */
export interface DeployedCluster {
  readonly definition: Pick<ClusterDefinition, 'services' | 'clouds'>
  readonly machines: readonly DeployedMachines[]
}

/** The reported machines that match a condition. */
function findMachines(
  { clouds }: ReportedMachines,
  matches: (machine: MachineReport) => boolean,
): Pick<DataLoss, 'name' | 'machine'>[] {
  return clouds.flatMap(({ name: cloud, machines }) =>
    machines
      .filter(matches)
      .map(({ name, service, slot, generation }) => ({ name, machine: { service, cloud, slot, generation } })),
  )
}

/** Whether a machine holds data, and is not being deleted already. */
export function hasDataOnDisk({ hasData, phase }: MachineReport): boolean {
  return hasData === true && phase !== 'draining' && phase !== 'deleting'
}

/** Whether all that is left of a cluster is stopped machines, which stay until their owner decides about their data. */
export function hasOnlyKeptMachines({ clouds }: ReportedMachines): boolean {
  const machines = clouds.flatMap((cloud) => cloud.machines)
  const isKept = (machine: MachineReport) =>
    hasDataOnDisk(machine) && machine.condition?.type === 'stopped' && machine.condition.stopReason !== 'asleep'
  return machines.length > 0 && machines.every(isKept)
}

/** The data that deleting a cluster destroys. */
export function dataLossOfDeletion(reported: ReportedMachines): readonly DataLoss[] {
  return findMachines(reported, hasDataOnDisk).map((found) => ({ ...found, cause: 'deleted' }))
}

/** The data that deleting a cluster destroys, except what is confirmed already or in a cloud that was written off. */
export function unconfirmedLosses({
  state,
  clouds,
  deleteData = [],
}: Pick<Deployment, 'state' | 'clouds' | 'deleteData'>): readonly DataLoss[] {
  const losses = dataLossOfDeletion({ clouds: clouds.filter(({ ending }) => ending !== 'written-off') })
  const confirmed = state === 'ending' ? deleteData : []
  return losses.filter(({ machine }) => !confirmed.some((other) => isSameMachine(machine, other)))
}

/** The data that replacing some machines destroys. */
export function dataLossOfReplacement(
  reported: ReportedMachines,
  deployed: DeployedCluster,
  isReplaced: (machine: ClusterSlot) => boolean,
): readonly DataLoss[] {
  return findMachines(reported, hasDataOnDisk)
    .filter(({ machine }) => isReplaced(machine))
    .map(({ name, machine }) =>
      hasSlot(deployed, machine) ? { name, machine, cause: 'replaced' } : { name, machine, cause: 'deleted' },
    )
}

/**
 * The data that is lost if a singleton is declared lost, and its old machine still exists.
 *
 * @throws as `replaceLostMachine`
 */
export function dataLossOfLostMachine(
  deployment: ReportedMachines & Pick<Deployment, 'revision' | 'machines'>,
  definition: DeployedCluster['definition'],
  replaced: ReplacedMachine,
): readonly DataLoss[] {
  const after = { definition, machines: replaceLostMachine({ ...deployment, definition }, replaced) }
  return findMachines(deployment, (machine) => machine.service === replaced.service && hasDataOnDisk(machine))
    .filter(({ machine }) => !hasSlot(after, machine))
    .map(({ name, machine }) => ({ name, machine, cause: 'moved' }))
}

/**
 * The data that a new deployment destroys. Machines that an earlier change has left stopped or outdated are not
 * included, so that they never force the owner to give up their data.
 */
export function dataLossOfChange(
  reported: ReportedMachines,
  before: DeployedCluster,
  after: DeployedCluster,
): readonly DataLoss[] {
  const outdated = findMachines(reported, ({ isOutdated }) => isOutdated === true)
  return findMachines(reported, hasDataOnDisk).flatMap(({ name, machine }): readonly DataLoss[] => {
    if (!hasSlot(before, machine)) return []
    const cause = causeOf(machine, before, after)
    if (
      cause === undefined ||
      (cause === 'replaced' && outdated.some((other) => isSameMachine(machine, other.machine)))
    )
      return []
    return [{ name, machine, cause }]
  })
}

/** Says in one sentence or two what happens to a machine's data. */
export function formatDataLoss({ cause, ...loss }: DataLoss): string {
  const name = `${loss.name} in ${loss.machine.cloud}`
  if (cause === 'unprotected') {
    return `${name} becomes stateless: from now on it may be deleted with all files on its disk, without a confirmation.`
  }
  const action = { deleted: 'is deleted', replaced: 'is replaced', moved: 'moves to another cloud' }[cause]
  return `${name} ${action}: its disk is destroyed, with all files on it.`
}

/** Says what `endsAt` does to a cluster's machines and volumes. */
export function formatEnd({ services }: Pick<ClusterDefinition, 'services'>, deleteDataAtEnd: boolean): string {
  const volumes = services.some(({ volumes }) => volumes !== undefined)
    ? ' Its volumes are kept, and may still cost money.'
    : ''
  return formatEndOfMachines(services, deleteDataAtEnd) + volumes
}

function formatEndOfMachines(services: ClusterDefinition['services'], deleteDataAtEnd: boolean): string {
  const names = services.filter(isStateful).map(({ name }) => name)
  if (names.length === 0) return 'Its machines are then terminated automatically.'
  return deleteDataAtEnd
    ? `All machines are then terminated, and the disks of ${names.join(', ')} are destroyed, with all files on them.`
    : `The machines of ${names.join(', ')} are then stopped and keep their disks, which may still cost money. All others are terminated.`
}

/** @throws {DeployError} data-loss - the owner has not confirmed all of the losses */
export function requireConfirmed(losses: readonly DataLoss[], confirmed: readonly ClusterSlot[] = []): void {
  const names = losses
    .filter(({ machine }) => !confirmed.some((other) => isSameMachine(machine, other)))
    .map(({ name }) => name)
  if (names.length === 0) return
  throw new DeployError('data-loss', `This would destroy the data on ${formatMachineNames(names)}`, {
    hint: 'Nothing was changed. Copy the files that you still need, then add --delete-data.',
  })
}

function causeOf(machine: ClusterSlot, before: DeployedCluster, after: DeployedCluster): DataLoss['cause'] | undefined {
  const [oldService, service] = [serviceOf(before, machine), serviceOf(after, machine)]
  if (service === undefined || !hasSlot(after, machine)) {
    const isElsewhere = ({ service: name, cloud, count }: DeployedMachines) =>
      name === machine.service && cloud !== machine.cloud && count > machine.slot
    return service?.kind === 'singleton' && after.machines.some(isElsewhere) ? 'moved' : 'deleted'
  }
  const [old, next] = [entryOf(before, machine), entryOf(after, machine)]
  if (old?.flavor !== next?.flavor || old?.image !== next?.image || oldService?.access !== service.access)
    return 'replaced'
  return isStateful(service) || oldService === undefined || !isStateful(oldService) ? undefined : 'unprotected'
}

/** Whether a deployment includes the machine's slot in a fixed service. The highest slots are removed first. */
function hasSlot(cluster: DeployedCluster, machine: ClusterSlot): boolean {
  const [service, entry] = [serviceOf(cluster, machine), entryOf(cluster, machine)]
  if (service === undefined || service.kind === 'scalable' || entry === undefined) return false
  // In an overflow cloud, the head decides when the per-cloud services run.
  const isOnDemand = service.kind === 'per-cloud' && isOverflowCloud(cluster, machine.cloud)
  return machine.slot < (isOnDemand ? (service.count ?? 1) : entry.count)
}

function serviceOf({ definition }: DeployedCluster, { service }: ClusterSlot) {
  return definition.services.find(({ name }) => name === service)
}

function entryOf({ machines }: DeployedCluster, { service, cloud }: ClusterSlot) {
  return machines.find((entry) => entry.service === service && entry.cloud === cloud)
}
