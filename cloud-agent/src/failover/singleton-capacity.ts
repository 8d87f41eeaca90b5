import type { Quota } from '@muster/clouds/cloud/cloud.ts'
import { clusterTag } from '@muster/clouds/cloud/instance-name.ts'
import { isSingletonService } from '@muster/clusters/failover/singletons.ts'
import { machinesHere } from '../deployments/desired-state.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type AgentState, recordsOf } from '../lifecycle/agent-state.ts'
import { type InstanceRecord, type MachineSize, mayExist, newRecord } from '../lifecycle/instance-record.ts'
import type { CloudLimits } from '../lifecycle/limits.ts'
import { type CapacityView, canStartWithout, workersToPreempt } from '../lifecycle/preemption.ts'
import { usageOf } from '../lifecycle/usage.ts'
import { whyPending } from '../lifecycle/why-pending.ts'

/** The inputs that determine whether this cloud can launch a machine. */
export interface SchedulingInputs {
  readonly state: AgentState
  readonly limits: CloudLimits
  /** Epoch milliseconds. */
  readonly now: number
}

/**
 * Why a singleton cannot launch in this cloud, which makes it a candidate for failover. Returns undefined if an
 * instance may still exist here, if nothing blocks the launch, or if launches are suspended on purpose.
 */
export function whyUnschedulable(
  deployment: Deployment,
  service: string,
  inputs: SchedulingInputs,
): string | undefined {
  const { cluster, definition, isTerminating } = deployment
  const { state, limits, now } = inputs
  const serviceDefinition = definition.services.find(({ name }) => name === service)
  const isDesired = (machinesHere(deployment, service)?.count ?? 0) > 0
  if (serviceDefinition === undefined || !isSingletonService(serviceDefinition) || !isDesired || isTerminating)
    return undefined
  // Its volumes cannot follow it to another cloud.
  if (serviceDefinition.volumes !== undefined) return undefined
  if (state.alarm !== undefined || limits.suspensionOf(cluster, service, undefined) !== undefined) return undefined
  const clusterRecords = recordsOf(state, cluster)
  if (
    mayHaveOrphans(state, cluster) ||
    clusterRecords.some((record) => record.slot.service === service && mayExist(record))
  ) {
    return undefined
  }
  const usage = usageOf(state, now, limits.userOf)
  // The singleton also cannot start if the launch of one of its dependencies is blocked.
  const requiredServices = new Set([service, ...(serviceDefinition.dependsOn ?? [])])
  return clusterRecords
    .filter(({ slot, phase }) => phase === 'pending' && requiredServices.has(slot.service))
    .map((record) => whyPending(state, usage, record, { limits, now }))
    .find((message) => message !== undefined)
}

/** Whether there is capacity for a machine: right now, after preempting workers of its cluster, or not at all. */
export type CapacityVerdict = 'free' | 'after-workers' | 'none'

/**
 * Whether this cloud could accept a singleton that fails over from another cloud.
 *
 * @param catalog - this cloud's flavors and remaining quota
 */
export function capacityFor(
  deployment: Deployment,
  service: string,
  { state, limits, now }: SchedulingInputs,
  catalog: { readonly quota: Quota; readonly flavors: readonly MachineSize[] } | undefined,
): CapacityVerdict {
  const { cluster, cloud, definition, evacuatingClouds, isPaused, isTerminating } = deployment
  const localMachines = machinesHere(deployment, service)
  const size = catalog?.flavors.find(({ flavor }) => flavor === localMachines?.flavor)
  const acceptsMachines =
    definition.clouds.find(({ name }) => name === cloud)?.max !== 0 && !evacuatingClouds.includes(cloud)
  if (catalog === undefined || size === undefined || !acceptsMachines || isPaused || isTerminating) return 'none'
  const record = newRecord({ cluster, slot: { service, cloud, slot: 0, generation: 0 }, specHash: '', size }, now)
  // Ignore suspensions: the singleton is always suspended here while it is assigned to another cloud.
  const unsuspendedLimits = { ...limits, suspensionOf: () => undefined }
  return capacityOf(record, deployment, { state, limits: unsuspendedLimits, now, quota: catalog.quota })
}

/** Whether a service's pending machine could launch here, if necessary by preempting workers. */
export function canPreempt(deployment: Deployment, service: string, inputs: SchedulingInputs): boolean {
  const isPendingRecord = ({ slot, phase }: InstanceRecord) => slot.service === service && phase === 'pending'
  const record = recordsOf(inputs.state, deployment.cluster).find(isPendingRecord)
  return record !== undefined && capacityOf(record, deployment, inputs) !== 'none'
}

function capacityOf(
  record: InstanceRecord,
  { cluster, definition }: Deployment,
  view: CapacityView & SchedulingInputs,
): CapacityVerdict {
  if (canStartWithout([], record, view)) return 'free'
  const scalable = definition.services.filter(({ kind }) => kind === 'scalable').map(({ name }) => name)
  const workers = recordsOf(view.state, cluster).filter(({ slot }) => scalable.includes(slot.service))
  return workersToPreempt(record, workers, view) === undefined ? 'none' : 'after-workers'
}

/** Whether the cloud may contain machines of this cluster that a previous agent created. */
export function mayHaveOrphans({ orphans }: Pick<AgentState, 'orphans'>, cluster: string): boolean {
  return orphans === undefined || (orphans.get(clusterTag(cluster))?.machines.length ?? 0) > 0
}
