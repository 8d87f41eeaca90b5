import type { ScaleState } from '@muster/protocol/wire/clusters/scaling.ts'
import { machinesHere } from '../deployments/desired-state.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type InstanceRecord, isActive, isWorking, mayExist } from '../lifecycle/instance-record.ts'
import { effectiveTargetCount, type ScalingTargets } from './scaling-targets.ts'

/** Inputs of `countInstances`. */
export interface CountInputs {
  readonly deployment: Deployment
  readonly targets: Pick<ScalingTargets, 'of'>
  /** Whether every fixed service that has machines in this cloud is ready. */
  readonly isReady: boolean
  /** Whether a machine has been unreachable for so long that it may be replaced. */
  isLost(record: InstanceRecord): boolean
  readonly now: number
}

/** Counts a service's machines in the categories that the head uses. @param records - all of the service's records */
export function countInstances(
  service: string,
  records: readonly InstanceRecord[],
  isBlocked: (record: InstanceRecord) => boolean,
  context: CountInputs,
): Pick<ScaleState, 'live' | 'provisioning' | 'draining' | 'drained' | 'allowed'> {
  const active = records.filter(isActive)
  const reachable = active.filter((record) => !context.isLost(record))
  const desired = countDesired(service, active.length, context)
  const joined = reachable.filter(({ phase }) => phase === 'joined')
  const working = joined.filter(isWorking).length
  const blockedCount = active.filter((record) => !mayExist(record) && isBlocked(record)).length
  // Only joined machines can be lost, so this covers every record that has not joined.
  const unjoined = reachable.length - joined.length
  return {
    live: working - Math.min(working, countSurplus(service, joined.length, context)),
    // Machines without a record wait behind the pending ones, so they are blocked if those are.
    provisioning:
      unjoined - blockedCount + (context.isReady && blockedCount === 0 ? Math.max(0, desired - reachable.length) : 0),
    draining: records.filter(({ phase }) => phase === 'draining').length,
    drained: joined.length - working,
    allowed: Math.max(desired, active.length - blockedCount),
  }
}

/**
 * Counts workers above the head's target, which are about to drain. If they were reported as live after leaving the
 * queue, the head would mistake them for new workers that are still registering.
 */
function countSurplus(service: string, joined: number, { deployment, targets }: CountInputs): number {
  const target = targets.of(deployment.cluster)?.targets.find((item) => item.service === service)
  return target === undefined ? 0 : Math.max(0, joined - target.count)
}

/** Counts desired machines that have no record yet. The next reconcile step adds them. */
export function countWithoutRecord(service: string, records: readonly InstanceRecord[], context: CountInputs): number {
  if (!context.isReady) return 0
  // Exclude lost machines. Counting both them and their replacements would make the head scale up without bound.
  const reachable = records.filter((record) => isActive(record) && !context.isLost(record))
  return Math.max(0, countDesired(service, records.filter(isActive).length, context) - reachable.length)
}

function countDesired(service: string, active: number, { deployment, targets, now }: CountInputs): number {
  const stored = targets.of(deployment.cluster)
  const target = stored?.targets.find((item) => item.service === service)
  const planned = machinesHere(deployment, service)?.count ?? 0
  return stored && target ? effectiveTargetCount(stored, target, active, now) : planned
}
