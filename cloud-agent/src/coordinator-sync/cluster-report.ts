import type { Flavor, Instance } from '@muster/clouds/cloud/cloud.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { ClusterReport } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import {
  MAX_REPORTED_MACHINES,
  type MachineCondition,
  type MachineReport,
} from '@muster/protocol/wire/clusters/deployments.ts'
import { MAX_CATALOG_NAME } from '@muster/protocol/wire/clusters/machine-details.ts'
import { type Condition, MAX_CONDITIONS } from '@muster/protocol/wire/clusters/status.ts'
import { MAX_MESSAGE_LENGTH } from '@muster/protocol/wire/common.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { formatTermination } from '../events/instance-events.ts'
import { hasData, type InstanceRecord, isSpot, machineNameOf, priceOf } from '../lifecycle/instance-record.ts'
import type { RecordCondition } from '../lifecycle/power.ts'

/** Machine information that is not in the instance records. */
export interface MachineLookups {
  instance(id: string): Pick<Instance, 'addresses'> | undefined
  contextOf(record: string): MachineReport['context']
  /** Why a pending machine is not being launched, if anything blocks it. */
  whyPending(record: InstanceRecord): string | undefined
  /** Why a joined machine is not running normally, if it is not. */
  conditionOf?(record: InstanceRecord): RecordCondition | undefined
  /** What keeps a machine from being ready. */
  conditionsOf?(record: InstanceRecord): readonly Condition[]
  /** Where a gateway forwards ports to a machine. */
  forwardedOf?(record: InstanceRecord): MachineReport['forwarded']
  flavorOf?(id: string): Pick<Flavor, 'name' | 'diskGiB'> | undefined
  loadOf?(record: InstanceRecord): number | undefined
  upkeepOf?(record: InstanceRecord): MachineReport['upkeep']
  occupancyOf?(record: InstanceRecord): MachineReport['occupancy']
  repairOf?(record: InstanceRecord, conditions: readonly Condition[]): MachineReport['repair']
  isEarly?(record: InstanceRecord): boolean
  awakeOf?(record: InstanceRecord): MachineReport['awake']
  bastionOf?(record: InstanceRecord): MachineReport['bastion']
  /** Since when a machine has been as the summary describes it, in epoch milliseconds. */
  unchangedSince?(record: InstanceRecord, summary: string): number
}

const MAX_ADDRESSES = 8
const MAX_ADDRESS_CHARS = 100

/** Lists one cluster's machines for the coordinator. @param records - the cluster's records */
export function clusterReport(
  { cluster, revision }: Pick<ClusterReport, 'cluster' | 'revision'>,
  records: readonly InstanceRecord[],
  lookups: MachineLookups,
): ClusterReport {
  const sorted = records.toSorted(bySlot)
  return {
    cluster,
    revision,
    machines: sorted.slice(0, MAX_REPORTED_MACHINES).map((record) => machineReport(record, lookups)),
  }
}

function machineReport(record: InstanceRecord, lookups: MachineLookups): MachineReport {
  const { slot, phase, maintenance, since, instance, peer, termination } = record
  const cached = instance === undefined ? [] : (lookups.instance(instance)?.addresses ?? [])
  // The cached instance often predates its IP assignment, so fall back to the address that the member reported.
  const addresses = cached.length === 0 && record.address !== undefined ? [record.address] : cached
  const context = lookups.contextOf(record.name)
  const condition = lookups.conditionOf?.(record)
  const reason = termination === undefined ? pendingReason(record, lookups) : formatTermination(termination)
  const conditions = (lookups.conditionsOf?.(record) ?? [])
    .slice(0, MAX_CONDITIONS)
    .map((condition) => ({ ...condition, message: condition.message.slice(0, MAX_MESSAGE_LENGTH) }))
  const repair = lookups.repairOf?.(record, conditions)
  // Otherwise every job would cause two reports.
  const isUseRelevant =
    phase === 'draining' || repair !== undefined || conditions.some(({ type }) => type === 'unreachable')
  const summary = JSON.stringify([phase, maintenance, context, condition?.type, conditions.map(({ type }) => type)])
  const changedAt = phase === 'joined' ? (lookups.unchangedSince?.(record, summary) ?? since) : since
  return {
    name: machineNameOf(record),
    service: slot.service,
    slot: slot.slot,
    generation: slot.generation,
    phase: phase === 'gone' ? 'deleting' : phase,
    ...(maintenance === undefined ? {} : { maintenance }),
    ...(hasData(record) ? { hasData: true } : {}),
    ...(lookups.isEarly?.(record) === true ? { isEarly: true } : {}),
    ...(record.isOutdated ? { isOutdated: true } : {}),
    ...(condition === undefined ? {} : { condition: conditionReport(condition) }),
    since: isoTime(since),
    ...(changedAt > since ? { changedAt: isoTime(changedAt) } : {}),
    ...(instance === undefined ? {} : { instance }),
    addresses: addresses.filter(({ length }) => length <= MAX_ADDRESS_CHARS).slice(0, MAX_ADDRESSES),
    ...withoutUndefined({
      peer,
      context,
      repair,
      details: detailsOf(record, lookups),
      occupancy: isUseRelevant ? lookups.occupancyOf?.(record) : undefined,
      awake: lookups.awakeOf?.(record),
      upkeep: lookups.upkeepOf?.(record),
      forwarded: lookups.forwardedOf?.(record),
      bastion: lookups.bastionOf?.(record),
    }),
    ...(reason === undefined ? {} : { reason: reason.slice(0, MAX_MESSAGE_LENGTH) }),
    ...(conditions.length === 0 ? {} : { conditions }),
  }
}

/** From the record, because the machine may have a fallback flavor, or be older than the deployment. */
function detailsOf(record: InstanceRecord, lookups: MachineLookups): MachineReport['details'] {
  if (record.phase === 'pending') return undefined
  const { flavor, cpus, memoryMiB, gpus } = record.size
  const { name = flavor, diskGiB } = lookups.flavorOf?.(flavor) ?? {}
  const size = { cpus, memoryMiB, ...withoutUndefined({ diskGiB, gpus }) }
  return withoutUndefined({
    flavor: name.slice(0, MAX_CATALOG_NAME) || undefined,
    // An adopted instance has no known size. One that the coordinator refused would block the whole report.
    size: cpus > 0 && [cpus, memoryMiB, diskGiB ?? 0].every(Number.isSafeInteger) ? size : undefined,
    image: record.imageName?.slice(0, MAX_CATALOG_NAME),
    price: priceOf(record),
    isSpot: isSpot(record) || undefined,
    load: lookups.loadOf?.(record),
  })
}

function conditionReport({ since, message, ...rest }: RecordCondition): MachineCondition {
  return { ...rest, since: isoTime(since), ...withoutUndefined({ message: message?.slice(0, MAX_MESSAGE_LENGTH) }) }
}

function pendingReason(record: InstanceRecord, { whyPending }: MachineLookups): string | undefined {
  if (record.phase === 'ambiguous') return 'the cloud has not confirmed the create request'
  return record.phase === 'pending' ? whyPending(record) : undefined
}

function bySlot({ slot: left }: InstanceRecord, { slot: right }: InstanceRecord): number {
  return compareStrings(left.service, right.service) || left.slot - right.slot || left.generation - right.generation
}
