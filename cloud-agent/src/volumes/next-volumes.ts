import { isVolumeName, volumeName } from '@muster/clouds/cloud/instance-name.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import { MAX_VOLUMES } from '@muster/protocol/wire/clusters/volumes.ts'
import type { DesiredVolume } from './desired-volumes.ts'
import {
  afterCall,
  beforeCall,
  type CallInputs,
  type CallResult,
  callsFor,
  NO_WORK,
  otherUsersOf,
  runnableAttempts,
  toObserved,
  type VolumeCall,
  type VolumeWork,
  withCalls,
  withVolume,
} from './volume-calls.ts'
import { unbilledCost, type VolumeLimits, whyNoGrowth, whyNoVolume } from './volume-limits.ts'
import { attachmentTo, countedGiB, findVolume, labelOf, parseLabel, type VolumeRecord } from './volume-record.ts'

/** The state of all volumes in the agent's cloud. Only `records` is persisted. */
export interface VolumeState {
  /** By ID. The map keeps its identity until a record changes. */
  readonly records: ReadonlyMap<string, VolumeRecord>
  /** By ID. */
  readonly work: ReadonlyMap<string, VolumeWork>
  /** When the last successful list began. Undefined until the first one, before which nothing is created. */
  readonly listedAt: number | undefined
}

/** The events that drive the volumes. */
export type VolumeEvent =
  /** The deployments, the machines or the time have changed. */
  | { readonly type: 'tick' }
  | { readonly type: 'listed'; readonly volumes: readonly Volume[]; readonly startedAt: number }
  | { readonly type: 'result'; readonly id: string; readonly call: VolumeCall; readonly result: CallResult }
  /** The volume's machine has seen a filesystem on it. */
  | { readonly type: 'formatted'; readonly id: string }
  /** A machine has unmounted a volume that is no longer for it. */
  | { readonly type: 'released'; readonly id: string; readonly instance: string }
  /** A verified order; see `whyNotDeletable`. */
  | { readonly type: 'delete'; readonly id: string; readonly by: 'owner' | 'cloud-owner' }

/** Inputs of `nextVolumes` besides the state and the event. */
export interface VolumeInputs extends Omit<CallInputs, 'listedAt' | 'instances'> {
  readonly agentTag: string
  /** What all deployments need here. */
  readonly desired: readonly DesiredVolume[]
  /** The machines that have a record, by instance ID. */
  readonly instances: ReadonlyMap<string, KnownInstance>
  readonly limits: VolumeLimits
  /** False if the cloud has no volume service. */
  readonly isSupported: boolean
  /** Random text, drawn for this step. It makes the IDs of new volumes unique. */
  readonly nonce: string
}

/** A machine that has an instance record. */
export interface KnownInstance {
  /** ID of its cluster. */
  readonly cluster: string
  readonly name: string
  /** Whether it is being deleted, or soon will be. */
  readonly isLeaving: boolean
}

/** The costs of a volume since its previous charge. */
export interface VolumeCharge {
  readonly record: VolumeRecord
  readonly cost: Price
}

/** How often the costs of a volume are added to the spending. */
const BILLING_INTERVAL_MS = HOUR_MS
/** Limits the load on the cloud, as after a restart. */
const MAX_CONCURRENT_CALLS = 8

/** The state after a start. The outcome of any earlier call is unknown, so unfinished volumes are read first. */
export function restoredVolumes(records: readonly VolumeRecord[]): VolumeState {
  const unfinished = records.filter(({ phase }) => phase !== 'pending' && phase !== 'ready' && phase !== 'lost')
  return {
    records: new Map(records.map((record) => [record.id, record])),
    work: new Map(unfinished.map(({ id }) => [id, { ...NO_WORK, isStale: true }])),
    listedAt: undefined,
  }
}

/** A state that is being changed. */
interface Draft {
  readonly records: Map<string, VolumeRecord>
  readonly work: Map<string, VolumeWork>
  listedAt: number | undefined
}

/** Applies one event, then brings the records and their open steps in line with the deployments. */
export function nextVolumes(
  state: VolumeState,
  event: VolumeEvent,
  inputs: VolumeInputs,
): { readonly state: VolumeState; readonly charges: readonly VolumeCharge[] } {
  const draft = draftOf(state)
  applyEvent(draft, event, inputs)
  for (const record of draft.records.values()) if (isObsolete(record, draft, inputs)) draft.records.delete(record.id)
  for (const desired of inputs.desired) provide(draft, desired, inputs)
  for (const record of draft.records.values()) {
    const desired = desiredFor(record, draft, inputs)
    const before = draft.work.get(record.id) ?? NO_WORK
    if (before.isBusy) continue
    // Some clouds reuse the ID of an instance that is gone.
    const isStillGone = (instance: string) =>
      attachmentTo(record, instance) !== undefined && !inputs.instances.has(instance)
    const releasedBy = before.releasedBy.filter((instance) => otherUsersOf(record, desired).includes(instance))
    const work = { ...before, goneInstances: before.goneInstances.filter(isStillGone), releasedBy }
    const calls = callsFor(record, work, desired, { ...inputs, listedAt: draft.listedAt })
    draft.work.set(record.id, withCalls(work, calls, desired?.revision, inputs.now))
  }
  const charges = charge(state, draft, inputs)
  return { state: finish(draft, state), charges }
}

/** Starts the calls that are due, at most one for each volume. They may be sent once the new state is persisted. */
export function startCalls(
  state: VolumeState,
  inputs: VolumeInputs,
): {
  readonly state: VolumeState
  readonly calls: readonly { readonly record: VolumeRecord; readonly call: VolumeCall }[]
} {
  const draft = draftOf(state)
  const inFlight = [...state.work.values()].filter(({ isBusy }) => isBusy).length
  const due = [...state.records.values()].flatMap((record) => {
    const attempt = runnableAttempts(state.work.get(record.id) ?? NO_WORK).find(({ dueAt }) => dueAt <= inputs.now)
    return attempt === undefined ? [] : [{ record, ...attempt }]
  })
  const calls = due
    .toSorted((left, right) => left.dueAt - right.dueAt)
    .slice(0, MAX_CONCURRENT_CALLS - inFlight)
    .map(({ record: before, call }) => {
      const record = beforeCall(before, call, desiredFor(before, state, inputs), inputs.now)
      draft.records.set(record.id, record)
      draft.work.set(record.id, { ...(state.work.get(record.id) ?? NO_WORK), isBusy: true })
      return { record, call }
    })
  return { state: finish(draft, state), calls }
}

/** When the next call is due, in epoch milliseconds. Infinite if none is, or a call in flight has to end first. */
export function nextCallAt({ work }: VolumeState): number {
  const all = [...work.values()]
  if (all.filter(({ isBusy }) => isBusy).length >= MAX_CONCURRENT_CALLS) return Infinity
  return all.flatMap(runnableAttempts).reduce((first, { dueAt }) => Math.min(first, dueAt), Infinity)
}

/** Whether a volume waits for a fresh list before it is created. */
export function needsList({ records, listedAt = -Infinity }: VolumeState): boolean {
  return [...records.values()].some(({ phase, since }) => phase === 'pending' && listedAt < since)
}

/** What the cluster that has a volume needs of it. Undefined if no cluster uses it now. */
export function desiredFor(
  record: VolumeRecord,
  { records }: Pick<VolumeState, 'records'>,
  { desired }: Pick<VolumeInputs, 'desired'>,
): DesiredVolume | undefined {
  const label = labelOf(record)
  const found = desired.find((one) => one.cluster.id === record.cluster?.id && labelOf(one) === label)
  return found !== undefined && findVolume(records, label)?.id === record.id ? found : undefined
}

/** Explains why a volume that does not exist is not created, or why one is not grown. It needs its owner's attention. */
export function whyNotProvided(
  { records }: Pick<VolumeState, 'records'>,
  desired: DesiredVolume,
  { limits, isSupported }: VolumeInputs,
): string | undefined {
  const record = findVolume(records, labelOf(desired))
  if (record !== undefined) {
    const addedGiB = desired.sizeGiB - countedGiB(record)
    return addedGiB > 0 && record.phase === 'ready'
      ? whyNoGrowth(records.values(), desired, addedGiB, limits)
      : undefined
  }
  if (!isSupported) return 'this cloud has no volume service'
  if (desired.mustExist) return '"use" names an existing volume, but this cloud has none of yours with that name'
  return (
    whyNoGrowth(records.values(), desired, desired.sizeGiB, limits) ??
    whyNoVolume(records.values(), desired.account, limits)
  )
}

function draftOf({ records, work, listedAt }: VolumeState): Draft {
  return { records: new Map(records), work: new Map(work), listedAt }
}

function finish({ records, work, listedAt }: Draft, before: VolumeState): VolumeState {
  const isSame =
    records.size === before.records.size && [...records].every(([id, one]) => before.records.get(id) === one)
  for (const id of work.keys()) if (!records.has(id)) work.delete(id)
  return { records: isSame ? before.records : records, work, listedAt }
}

function applyEvent(draft: Draft, event: VolumeEvent, inputs: VolumeInputs): void {
  if (event.type === 'listed') {
    compareWithList(draft, event.volumes, inputs)
    draft.listedAt = event.startedAt
  }
  const record = 'id' in event ? draft.records.get(event.id) : undefined
  if (record === undefined) return
  const { id } = record
  if (event.type === 'formatted' && record.isNew) draft.records.set(id, { ...record, isNew: false })
  if (event.type === 'released') {
    const work = draft.work.get(id) ?? NO_WORK
    draft.work.set(id, { ...work, releasedBy: [...work.releasedBy, event.instance] })
  }
  if (event.type === 'delete' && record.phase !== 'deleting') {
    if (record.phase === 'lost') draft.records.delete(id)
    else draft.records.set(id, { ...record, phase: 'deleting', since: inputs.now, deletedBy: event.by })
  }
  if (event.type !== 'result') return
  const step = afterCall(record, draft.work.get(id) ?? NO_WORK, event.call, event.result, inputs.now)
  draft.work.set(id, step.work)
  if (step.record === undefined) draft.records.delete(id)
  else draft.records.set(id, step.record)
}

/** A list can be stale and incomplete, so it only adds records and has volumes read again. */
function compareWithList(draft: Draft, listed: readonly Volume[], inputs: VolumeInputs): void {
  const unknown = new Map(listed.filter(({ tags }) => tags?.agent === inputs.agentTag).map((one) => [one.id, one]))
  for (const { id, volume } of draft.records.values()) {
    if (volume === undefined) continue
    const seen = unknown.get(volume.id)
    unknown.delete(volume.id)
    const isSame = seen !== undefined && isSameJson(toObserved(seen), volume)
    if (!isSame) draft.work.set(id, { ...(draft.work.get(id) ?? NO_WORK), isStale: true })
  }
  for (const volume of unknown.values()) if (volume.state !== 'ending') adopt(draft, volume, inputs.now)
}

function adopt({ records, work }: Draft, volume: Volume, now: number): void {
  const identity = parseLabel(volume.tags?.label ?? '')
  const created = records.get(volume.tags?.name ?? '')
  if (created?.phase === 'pending' || created?.phase === 'requested') {
    // The call in flight may return another of several volumes with these tags.
    if (work.get(created.id)?.isBusy !== true) records.set(created.id, withVolume(created, volume, now))
    return
  }
  if (identity === undefined || records.size >= 2 * MAX_VOLUMES) return
  const tag = volume.tags?.name ?? ''
  const id = isVolumeName(tag) && !records.has(tag) ? tag : volumeName(volume.id, now)
  const times = { since: now, createdAt: volume.createdAt ?? now, billedUntil: now }
  records.set(id, {
    id,
    ...identity,
    ...times,
    phase: 'found',
    volume: toObserved(volume),
    reservedGiB: 0,
    isNew: false,
  })
}

/** Whether a record without a volume has lost its purpose. */
function isObsolete(record: VolumeRecord, draft: Draft, inputs: VolumeInputs): boolean {
  if (record.phase === 'lost') {
    const hasReturned = (other: VolumeRecord) =>
      other.phase === 'ready' && labelOf(other) === labelOf(record) && other.since >= record.since
    const isUnused = desiredFor(record, draft, inputs) === undefined
    return [...draft.records.values()].some(hasReturned) || (record.deletedBy === 'cloud-owner' && isUnused)
  }
  if (record.phase !== 'pending') return false
  const desired = desiredFor(record, draft, inputs)
  const others = new Map([...draft.records].filter(([id]) => id !== record.id))
  const request = desired && createRequestFor({ records: others }, desired, inputs)
  return !isSameJson(request, record.request)
}

/** Creates the record of a desired volume, or gives an existing one to its cluster. */
function provide(draft: Draft, desired: DesiredVolume, inputs: VolumeInputs): void {
  const { name, account, cluster, machine } = desired
  const { now } = inputs
  const record = findVolume(draft.records, labelOf(desired))
  if (record === undefined) {
    const request = createRequestFor(draft, desired, inputs)
    if (request === undefined) return
    const id = volumeName(inputs.agentTag, labelOf(desired), inputs.nonce)
    const times = { since: now, createdAt: now, billedUntil: now }
    const reservedGiB = request.sizeGiB
    draft.records.set(id, { id, name, account, cluster, ...times, phase: 'pending', request, reservedGiB, isNew: true })
    return
  }
  const isTaken =
    record.cluster?.id === cluster.id
      ? desiredFor(record, draft, inputs) !== desired
      : desiredFor(record, draft, inputs) !== undefined || otherUsersOf(record, desired).length > 0
  if (isTaken || record.phase === 'found' || record.phase === 'deleting') return
  // A shared volume is attached by the launch, and an adopted one was attached by the previous agent.
  const writer = record.writer ?? attachmentTo(record, machine?.instance)?.instance
  const next = { ...record, account, cluster, writer, reservedGiB: reservationFor(record, draft, desired, inputs) }
  if (!isSameJson(next, record)) draft.records.set(record.id, next)
}

function reservationFor(record: VolumeRecord, draft: Draft, desired: DesiredVolume, inputs: VolumeInputs): number {
  if (record.phase !== 'ready') return record.reservedGiB
  if (desired.sizeGiB > record.reservedGiB)
    return whyNotProvided(draft, desired, inputs) === undefined ? desired.sizeGiB : record.reservedGiB
  // A larger size stays reserved while the cloud may still be growing the volume.
  const { isBusy, isStale } = draft.work.get(record.id) ?? NO_WORK
  return isBusy || isStale || record.volume?.state !== 'ready' ? record.reservedGiB : desired.sizeGiB
}

/** The request for a volume that does not exist, or undefined while it must not be created. */
function createRequestFor(
  state: Pick<VolumeState, 'records'>,
  desired: DesiredVolume,
  inputs: VolumeInputs,
): VolumeRecord['request'] {
  const { cluster, machine, sizeGiB, flavor, image, account } = desired
  if (findVolume(state.records, labelOf(desired)) !== undefined || desired.isPaused) return undefined
  if (whyNotProvided(state, desired, inputs) !== undefined) return undefined
  // All volumes of a service must be in the zone of its machine, so they are created one after the other.
  const siblings = inputs.desired.filter(
    (one) => one.cluster.id === cluster.id && one.cluster.service === cluster.service,
  )
  const others = siblings.map((one) => ({ ...one, record: findVolume(state.records, labelOf(one)) }))
  const isAwaited = others.some(({ record, mustExist }, index) =>
    record === undefined ? mustExist || index < siblings.indexOf(desired) : record.phase !== 'ready',
  )
  if (isAwaited || (machine !== undefined && machine.observed === undefined)) return undefined
  const zone = others.find(({ record }) => record !== undefined)?.record?.volume?.zone ?? machine?.observed?.zone
  return { sizeGiB, flavor, image, zone, isGuest: inputs.limits.userOf(account).isGuest === true }
}

/** Charges the volumes that are due, and those that have just ceased to exist. */
function charge(before: VolumeState, { records }: Draft, { limits, now }: VolumeInputs): readonly VolumeCharge[] {
  return [...before.records.values()].flatMap((record) => {
    const current = records.get(record.id)
    const isGone = current?.volume === undefined
    if (record.volume === undefined || (!isGone && now - record.billedUntil < BILLING_INTERVAL_MS)) return []
    if (current !== undefined) records.set(record.id, { ...current, billedUntil: now })
    const cost = unbilledCost(record, limits.price, now)
    return cost === undefined ? [] : [{ record, cost }]
  })
}
