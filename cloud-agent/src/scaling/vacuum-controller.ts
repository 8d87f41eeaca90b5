import { maxSurge, workerLimit } from '@muster/clusters/definition/surge.ts'
import { type CloudCount, spreadMachines, sumOf } from '@muster/clusters/planning/spread-machines.ts'
import { formatFirst } from '@muster/protocol/format/count.ts'
import type { ClusterCloud, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { VacuumUsage } from '@muster/protocol/wire/clusters/peer-agents.ts'
import type { ScaleTarget } from '@muster/protocol/wire/clusters/scaling.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { CatalogPoller } from '../catalog/catalog-poller.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventLog } from '../events/event-log.ts'
import { recordsOf } from '../lifecycle/agent-state.ts'
import { type InstanceRecord, isActive, terminationOf } from '../lifecycle/instance-record.ts'
import type { Reconciler } from '../reconciler/reconciler.ts'
import { fizzleMsOf } from './fizzles.ts'
import type { ScalingTargets } from './scaling-targets.ts'
import { decideVacuum } from './vacuum.ts'
import type { VacuumPeers } from './vacuum-peers.ts'

/** Dependencies of `scaleVacuumServices`. */
export interface VacuumControllerDeps {
  readonly clock: Clock
  readonly reconciler: Pick<Reconciler, 'dispatch' | 'state' | 'isLost'>
  readonly scaling: Pick<ScalingTargets, 'of' | 'apply' | 'fizzles' | 'workers'>
  readonly catalogPoller: Pick<CatalogPoller, 'current'>
  readonly vacuumPeers: Pick<VacuumPeers, 'usageOf'>
  readonly events: Pick<EventLog, 'add'>
}

const MAX_NAMED_CLOUDS = 2

/**
 * Sets the desired count of a cluster's vacuum services. They have no visible queue, so each agent decides for its
 * own cloud, within what the other clouds leave of `max`.
 */
export function scaleVacuumServices(deployment: Deployment, deps: VacuumControllerDeps): void {
  const { cluster, definition } = deployment
  const services = definition.services.filter(({ vacuum }) => vacuum === true)
  if (services.length === 0) return
  const { clock, reconciler, scaling, events } = deps
  const names = new Set(services.map(({ name }) => name))
  terminateStoppedMachines(recordsOf(reconciler.state(), cluster), names, reconciler)
  const now = clock.now()
  const before = scaling.of(cluster)
  const targets = services.map((service) => targetOf(service, deployment, deps))
  scaling.apply(cluster, { generation: before?.generation ?? 0, at: now, targets })
  for (const { service, count, why } of targets) {
    const previous = before?.targets.find((item) => item.service === service)?.count ?? 0
    if (previous === count) continue
    const text = `Scaling ${service} ${previous} → ${count}: ${why.join('; ')}`
    events.add({ cluster, at: isoTime(now), text, isProblem: false })
  }
}

/**
 * Terminates stopped machines immediately. Vacuum workers power off when they find no work, and are never restarted.
 */
function terminateStoppedMachines(
  records: readonly InstanceRecord[],
  services: ReadonlySet<string>,
  reconciler: Pick<Reconciler, 'dispatch'>,
): void {
  for (const record of records) {
    if (!services.has(record.slot.service) || !isActive(record) || record.stoppedSince === undefined) continue
    reconciler.dispatch({
      type: 'record',
      update: { record: record.name, event: { type: 'terminate', termination: terminationOf('stopped') } },
    })
  }
}

function targetOf(service: ClusterService, deployment: Deployment, deps: VacuumControllerDeps): ScaleTarget {
  const { cluster, cloud, definition, evacuatingClouds } = deployment
  const { name, max = 0 } = service
  if (evacuatingClouds.includes(cloud))
    return { service: name, count: 0, idle: [], why: ['the owner is moving workers out of this cloud'] }
  const now = deps.clock.now()
  const state = deps.reconciler.state()
  const liveRecords = recordsOf(state, cluster).filter((record) => !deps.reconciler.isLost(record))
  const otherMachineCount = liveRecords.filter((record) => record.slot.service !== name && isActive(record)).length
  const remainingCapacity = (definition.clouds.find((item) => item.name === cloud)?.max ?? Infinity) - otherMachineCount
  const records = liveRecords.filter((record) => record.slot.service === name)
  const { whyBlocked } = deps.scaling.workers
  // A pilot that cannot work may stay on, which would count as having found work.
  const blockedReason = whyBlocked(cluster, name, now)
  if (blockedReason !== undefined) {
    const mayRun = (record: InstanceRecord) =>
      record.phase !== 'pending' || whyBlocked(cluster, name, now, record.name) === undefined
    return { service: name, count: records.filter(isActive).filter(mayRun).length, idle: [], why: [blockedReason] }
  }
  const peers = deps.vacuumPeers.usageOf(cluster, name)
  const share = shareOf(service, deployment, peers)
  const countElsewhere = sumOf([...peers.values()])
  const launchLimit = Math.max(0, Math.min(share.count, max - countElsewhere))
  // Machines above the share may have overflowed. They have jobs, so they stay until they finish, unless all clouds have too many.
  const launchedCount = records.filter((record) => isActive(record) && record.phase !== 'pending').length
  const keptCount = Math.min(launchedCount, max, Math.max(share.count, workerLimit(max) - countElsewhere))
  const { count, why } = decideVacuum({
    records,
    maxCount: Math.max(0, Math.min(remainingCapacity, Math.max(launchLimit, keptCount))),
    quota: deps.catalogPoller.current()?.quota.instances,
    fizzleMs: fizzleMsOf(service),
    fizzle: deps.scaling.fizzles.of(cluster, name),
    now,
  })
  const isOverflow = share.count > shareOf(service, deployment).count
  const blockedClouds = [...peers].flatMap(([peerCloud, { isBlocked }]) => (isBlocked ? peerCloud : []))
  const overflow = isOverflow ? [`full or failing: ${formatFirst(blockedClouds, MAX_NAMED_CLOUDS)}`] : []
  return { service: name, count, limit: launchLimit + share.surge, idle: [], why: [why, ...overflow] }
}

/**
 * This cloud's share of a service's `max`, and of its surge. Another cloud counts as full at its own `max`, or at its
 * current count while it reports that it is blocked. This cloud keeps its own share then, so that it tries again.
 */
export function shareOf(
  { max = 0 }: Pick<ClusterService, 'max'>,
  { definition, cloud, evacuatingClouds }: Pick<Deployment, 'definition' | 'cloud' | 'evacuatingClouds'>,
  peers: ReadonlyMap<string, VacuumUsage> = new Map(),
): { readonly count: number; readonly surge: number } {
  const divide = (total: number, clouds: readonly ClusterCloud[]) => {
    const shares = clouds.map(({ name }) => ({ cloud: name, count: 0 }))
    const maxIn = (name: string) => clouds.find((one) => one.name === name)?.max ?? Infinity
    spreadMachines({ kind: 'scalable', total, maxIn }, shares, clouds, () => true)
    return shares
  }
  const withCapacity = (one: ClusterCloud) => {
    const usage = peers.get(one.name)
    return usage?.isBlocked === true ? { ...one, max: Math.min(one.max ?? Infinity, usage.count) } : one
  }
  const counts = divide(max, definition.clouds.filter(({ name }) => !evacuatingClouds.includes(name)).map(withCapacity))
  const surges = divide(
    maxSurge(max),
    counts.map((share) => ({ name: share.cloud, weight: share.count })),
  )
  const own = (shares: readonly CloudCount[]) => shares.find((share) => share.cloud === cloud)?.count ?? 0
  return { count: own(counts), surge: own(surges) }
}
