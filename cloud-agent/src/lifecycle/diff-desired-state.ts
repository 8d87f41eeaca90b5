import { spotCount } from '@muster/clusters/planning/spot-share.ts'
import type { SpotSpec } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ScaleTarget } from '@muster/protocol/wire/clusters/scaling.ts'
import {
  type CapacityType,
  type InstanceRecord,
  isActive,
  isSpot,
  type MachineSize,
  mayExist,
  newRecord,
  terminationOf,
} from './instance-record.ts'
import type { RecordUpdate } from './next-record.ts'
import { isEvicting } from './spot-eviction.ts'

/** The desired state of one service in this cloud. */
export interface ServiceSpec {
  readonly service: string
  /**
   * Whether the service has stable slots, like a StatefulSet: a slot's next machine waits until the previous one is
   * gone.
   */
  readonly isFixed: boolean
  /**
   * Whether two must never run at once. An unreachable machine is then replaced only after the cloud confirms that it
   * is gone.
   */
  readonly isSingleton: boolean
  readonly count: number
  /**
   * Number of machines that are not ready yet in other clouds. That many stay here in excess of `count` until they are.
   */
  readonly awaited: number
  /**
   * Whether the service is moving to another cloud. It starts there only once it is gone here, so dependents must not
   * delay its termination.
   */
  readonly isMoving?: boolean
  /** New machines get a generation above this one, to continue the sequence from another cloud. @default 0 */
  readonly firstGeneration?: number
  /** Services that must be ready first. */
  readonly dependsOn: readonly string[]
  /** See `InstanceRecord.specHash`. Machines with a different hash are replaced in a rolling update. */
  readonly specHash: string
  readonly size: MachineSize
  /** The share of machines to run on spot. Omitted if the service or the cloud does not use spot. */
  readonly spot?: SpotSpec
  /** Slots of idle machines, which are terminated first. */
  readonly idle?: ReadonlySet<number>
  /** The idle slots whose replacements are already running. */
  readonly moves?: NonNullable<ScaleTarget['moves']>
  /** Whether the owner is moving the service out of this cloud. This affects only event messages. */
  readonly isLeaving?: boolean
}

/** The desired state of one cluster in this cloud. */
export interface DesiredState {
  readonly cluster: string
  /** The name of this cloud in the cluster's definition. */
  readonly cloud: string
  readonly services: readonly ServiceSpec[]
  /** Names of the records that the owner has drained. Their machines keep running but take no new work. */
  readonly drained: ReadonlySet<string>
  /** Names of the records whose machines have requested replacement. They are treated as outdated. */
  readonly retiring?: ReadonlySet<string>
}

/** Records to add, and events for existing records. */
export interface RecordDiff {
  readonly added: readonly InstanceRecord[]
  readonly updates: readonly RecordUpdate[]
}

/** Fraction of a service's machines that is replaced at a time. */
const ROLLING_UPDATE_FRACTION = 0.1

/** Inputs of `diffDesiredState` besides the desired state and the records. */
export interface DiffFacts {
  readonly now: number
  /** Whether a fixed service is ready, so that its dependents may start. */
  isReady(service: string): boolean
  /** Whether launches of a service are suspended. Outdated machines are then not drained either. */
  isSuspended(service: ServiceSpec): boolean
  /** Whether a machine has been unreachable for so long that it may be replaced. */
  isLost(record: InstanceRecord): boolean
  /** Whether the cloud has instances of this cluster without a record, such as those of a previous agent. */
  readonly hasOrphans: boolean
  /** The highest generation that a service's slot has had, or 0 if it was never used. */
  generationOf(service: string, slot: number): number
}

/**
 * Computes the changes that move a cluster's records toward its desired state. Applied repeatedly, it converges to no
 * changes.
 *
 * Fixed services start in dependency order and terminate in reverse. A replacement joins before the old machine is
 * drained, except in services with stable slots. The slot of a lost machine counts as free, because the next generation
 * fences the lost one out of the cluster.
 *
 * @param records - all of the cluster's records in this cloud
 */
export function diffDesiredState(
  desired: DesiredState,
  records: readonly InstanceRecord[],
  facts: DiffFacts,
): RecordDiff {
  const named = new Set(desired.services.map(({ service }) => service))
  const dropped = records.filter((record) => !named.has(record.slot.service))
  const changes = desired.services.map((service) => diffService(desired, service, records, facts))
  const maintenanceDiffers = ({ name, maintenance }: InstanceRecord) =>
    desired.drained.has(name) !== (maintenance !== undefined)
  return {
    added: changes.flatMap(({ added }) => added),
    updates: [
      ...records
        .filter((record) => isActive(record) && maintenanceDiffers(record))
        .map((record) => maintenanceFor(desired, record)),
      ...dropped.filter(isActive).map((record) => drainFor('scale-down', record)),
      ...changes.flatMap(({ updates }) => updates),
    ],
  }
}

function diffService(
  desired: DesiredState,
  service: ServiceSpec,
  records: readonly InstanceRecord[],
  facts: DiffFacts,
): RecordDiff {
  const serviceRecords = records.filter(({ slot, phase }) => slot.service === service.service && phase !== 'gone')
  const isDrained = ({ name }: InstanceRecord) => desired.drained.has(name)
  // A drained machine is never considered lost, because its owner may have powered it off.
  const isMissing = (record: InstanceRecord) => !isDrained(record) && facts.isLost(record)
  const isReachable = (record: InstanceRecord) => service.isSingleton || service.count === 0 || !isMissing(record)
  const active = serviceRecords.filter((record) => isActive(record) && isReachable(record))
  // An outdated machine that the owner has drained is replaced only after it is resumed.
  const isCurrent = (record: InstanceRecord) =>
    (record.specHash === service.specHash && desired.retiring?.has(record.name) !== true) || isDrained(record)
  const current = active.filter(isCurrent)
  const outdated = active.filter((record) => !isCurrent(record))
  const missing = service.count - current.length
  const resumed = serviceRecords
    .filter((record) => canResume(record, service) && isCurrent(record))
    .slice(0, Math.max(0, missing))
  const leaving = serviceRecords.filter(({ termination }) => termination?.reason === 'replaced').length
  const headroom = service.count + surgeOf(service) - current.length - outdated.length - leaving
  const areDependenciesReady = service.dependsOn.every(facts.isReady)
  const mayStart = areDependenciesReady && !(service.isSingleton && facts.hasOrphans)
  const toLaunch = mayStart ? Math.min(missing - resumed.length, headroom) : 0
  const slots = freeSlots(service, serviceRecords.filter(isReachable), toLaunch)
  const added = newRecords(desired, service, slots, { ...facts, serviceRecords, staying: [...current, ...resumed] })
  const isNeeded = service.count === 0 && service.isMoving !== true && hasDependents(desired, service, records)
  const surplus = isNeeded ? [] : surplusNow(service, current, outdated, isDrained)
  // Cancel pending workers if a dependency has become unready since their records were added.
  const premature = areDependenciesReady || service.isFixed ? [] : current.filter(({ phase }) => phase === 'pending')
  const excess = [...new Set([...surplus, ...premature])]
  return {
    added,
    updates: [
      ...resumed.map(({ name }): RecordUpdate => ({ record: name, event: { type: 'resume' } })),
      ...excess.map((record) => drainSurplus(service, record)),
      ...(isNeeded || facts.isSuspended(service) ? [] : replacedNow(service, current, outdated)).map((record) =>
        drainFor('replaced', record),
      ),
    ],
  }
}

/**
 * Creates records for these slots. Spot comes first until the service has its spot share. During an eviction wave, a
 * service with on-demand fallback gets no spot.
 */
function newRecords(
  { cluster, cloud }: DesiredState,
  { service, specHash, size, spot, count, firstGeneration = 0 }: ServiceSpec,
  slots: readonly number[],
  {
    serviceRecords,
    staying,
    generationOf,
    now,
  }: Pick<DiffFacts, 'generationOf' | 'now'> & Record<'serviceRecords' | 'staying', readonly InstanceRecord[]>,
): readonly InstanceRecord[] {
  const isOnDemand = spot === undefined || (spot.fallback === true && isEvicting(serviceRecords, now))
  const spotLeft = isOnDemand ? 0 : spotCount(spot, count) - staying.filter(isSpot).length
  const spotType: CapacityType = spot?.fallback === true ? 'spot-first' : 'spot'
  return slots.map((slot, index) => {
    const generation = Math.max(firstGeneration, generationOf(service, slot)) + 1
    const capacityType = index < spotLeft ? spotType : 'on-demand'
    return newRecord({ cluster, slot: { service, cloud, slot, generation }, specHash, size, capacityType }, now)
  })
}

/**
 * Whether a drain can be canceled. Reusing a machine that was scaled down or preempted is cheaper than launching a new
 * one.
 */
function canResume({ phase, termination, specHash }: InstanceRecord, service: ServiceSpec): boolean {
  const isReversible = termination?.reason === 'scale-down' || termination?.reason === 'preempted'
  return phase === 'draining' && isReversible && specHash === service.specHash
}

/** Maximum number of machines above the desired count during a rolling update. */
function surgeOf({ isFixed, count }: ServiceSpec): number {
  return isFixed ? 0 : Math.max(1, Math.floor(count * ROLLING_UPDATE_FRACTION))
}

/** The machines above the desired count that can be drained now. */
function surplusNow(
  service: ServiceSpec,
  current: readonly InstanceRecord[],
  outdated: readonly InstanceRecord[],
  isDrained: (record: InstanceRecord) => boolean,
): readonly InstanceRecord[] {
  const all = service.count === 0 ? [...current, ...outdated] : current
  if (all.length <= service.count) return []
  const surplus = all.toSorted(leastUsefulFirst(isDrained, service.idle)).slice(0, all.length - service.count)
  const isUseful = (record: InstanceRecord) => hasJoined(record) && !isDrained(record)
  const useful = surplus.filter(isUseful)
  const leaving = useful.slice(0, Math.max(0, useful.length - service.awaited))
  return [...surplus.filter((record) => !isUseful(record)), ...leaving]
}

/** The outdated machines that can be drained now. */
function replacedNow(
  service: ServiceSpec,
  current: readonly InstanceRecord[],
  outdated: readonly InstanceRecord[],
): readonly InstanceRecord[] {
  if (service.count === 0 || outdated.length === 0) return []
  const unused = outdated.filter((record) => !hasJoined(record))
  const used = outdated.filter(hasJoined)
  if (service.isFixed) {
    const isComplete = current.length + outdated.length >= service.count && current.every(hasJoined)
    return [...unused, ...(isComplete && unused.length === 0 ? used.slice(0, 1) : [])]
  }
  const excess = current.filter(hasJoined).length + used.length - service.count
  return [...unused, ...used.slice(0, Math.max(0, excess))]
}

function hasJoined({ phase }: InstanceRecord): boolean {
  return phase === 'joined'
}

/** Whether dependents still have records. A terminating cluster needs its head until its workers are done. */
function hasDependents(
  { services }: DesiredState,
  { service }: ServiceSpec,
  records: readonly InstanceRecord[],
): boolean {
  const dependents = services.filter(({ dependsOn }) => dependsOn.includes(service)).map((item) => item.service)
  return records.some(({ slot, phase }) => phase !== 'gone' && dependents.includes(slot.service))
}

/**
 * Sorts records by scale-down priority:
 * 1. machines drained by the owner
 * 2. machines that the head reported as idle, which may be failing every job
 * 3. pending records
 * 4. machines that have not joined yet
 * 5. all others
 *
 * Ties go to the highest slot, then to the oldest generation. With autoscaling (`idle` is set), drained machines come
 * last instead, because only the owner may remove them.
 */
export function leastUsefulFirst(
  isDrained: (record: InstanceRecord) => boolean,
  idle: ReadonlySet<number> | undefined,
): (left: InstanceRecord, right: InstanceRecord) => number {
  const rank = (record: InstanceRecord) => {
    if (isDrained(record)) return idle === undefined ? 0 : 5
    if (!hasJoined(record)) return mayExist(record) ? 3 : 2
    return idle?.has(record.slot.slot) === true ? 1 : 4
  }
  return (left, right) =>
    rank(left) - rank(right) || right.slot.slot - left.slot.slot || left.slot.generation - right.slot.generation
}

function maintenanceFor({ drained }: DesiredState, { name }: InstanceRecord): RecordUpdate {
  return { record: name, event: { type: 'maintain', isDesired: drained.has(name) } }
}

function drainSurplus({ moves, isLeaving }: ServiceSpec, record: InstanceRecord): RecordUpdate {
  if (moves === undefined || !moves.slots.includes(record.slot.slot)) {
    // The reason is not `moved`, so that the drain can be canceled if this cloud is used again.
    return drainFor('scale-down', record, isLeaving === true ? `workers are moving out of ${record.slot.cloud}` : '')
  }
  return {
    record: record.name,
    event: { type: 'drain', termination: { ...terminationOf('moved'), message: `it is moving ${moves.why}` } },
  }
}

function drainFor(reason: 'scale-down' | 'replaced', { name }: InstanceRecord, message = ''): RecordUpdate {
  return { record: name, event: { type: 'drain', termination: { ...terminationOf(reason), message } } }
}

/** The lowest slots without a record. A record that is being deleted still occupies its slot. */
function freeSlots(
  { isFixed, count }: ServiceSpec,
  records: readonly InstanceRecord[],
  toLaunch: number,
): readonly number[] {
  if (toLaunch <= 0) return []
  const taken = new Set(records.map(({ slot }) => slot.slot))
  const highest = isFixed ? count : taken.size + toLaunch
  const free = Array.from({ length: highest }, (_, slot) => slot).filter((slot) => !taken.has(slot))
  return free.slice(0, toLaunch)
}
