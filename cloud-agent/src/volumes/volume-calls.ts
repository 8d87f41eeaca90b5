import type { CloudErrorCode } from '@muster/clouds/cloud/cloud-error.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { backoffMs } from '@muster/protocol/time/backoff.ts'
import { DAY_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { DesiredVolume } from './desired-volumes.ts'
import type { ObservedVolume, VolumeRecord } from './volume-record.ts'

/*
 * The steps of one volume follow from its record and from what is desired, never from earlier steps. A cloud may drop a
 * change that it has accepted, so each call is repeated until the volume shows the outcome, also after a restart.
 */

/**
 * One step toward the desired state of a volume.
 * - `refresh`: get the volume after a change, or search for it if its ID is unknown
 * - `poll`: the same, while the cloud is working on it
 * - `check`: get an instance without a record, to confirm that it is gone
 * - `wait`: no call; a machine with a record may still be using the volume
 */
export type VolumeCall =
  | { readonly type: 'refresh' | 'poll' | 'delete' }
  | { readonly type: 'create'; readonly isFirst: boolean }
  | { readonly type: 'attach' | 'detach' | 'check' | 'wait'; readonly instance: string }
  | { readonly type: 'grow'; readonly sizeGiB: number }

/** The outcome of a call. */
export type CallResult =
  | { readonly type: 'done' }
  | { readonly type: 'created'; readonly id: string }
  | { readonly type: 'seen'; readonly volume: Volume }
  /** The volume or instance is gone. After a search it may still appear. */
  | { readonly type: 'missing' }
  | ({ readonly type: 'failed' } & CallError)

/** Why a call failed. */
export interface CallError {
  readonly code: CloudErrorCode
  readonly message: string
}

/** A step that is not complete yet. */
export interface Attempt {
  readonly call: VolumeCall
  /** When it became necessary, in epoch milliseconds. */
  readonly since: number
  readonly tries: number
  readonly dueAt: number
  readonly error?: CallError | undefined
}

/** The progress of one volume's steps. It is not persisted. */
export interface VolumeWork {
  /** Whether the volume may have changed since it was last seen. */
  readonly isStale: boolean
  /** Whether a call is in flight. */
  readonly isBusy: boolean
  /** The open steps, most urgent first. */
  readonly attempts: readonly Attempt[]
  /** The step to grow the volume, while the cloud is working on it. It resumes if the cloud gives up. */
  readonly pausedGrowth?: Attempt | undefined
  /** Former users of the volume that the cloud has confirmed gone. */
  readonly goneInstances: readonly string[]
  /** Former users that are running, and have reported that they no longer use it. */
  readonly releasedBy: readonly string[]
  /** The revision that the attempts are for. A new deployment may have fixed an error, so it resets them. */
  readonly revision: number | undefined
}

/** The work of a volume that needs none. */
export const NO_WORK: VolumeWork = {
  isStale: false,
  isBusy: false,
  attempts: [],
  goneInstances: [],
  releasedBy: [],
  revision: undefined,
}

/** A record with its work. `record` is undefined once nothing is left of the volume. */
export interface VolumeStep {
  readonly record: VolumeRecord | undefined
  readonly work: VolumeWork
}

/** Inputs of `callsFor` besides the volume. */
export interface CallInputs {
  readonly now: number
  /** See `CloudVolumes`. */
  readonly isCreateRepeatable: boolean
  /** The instances that have a record, and so are not gone. */
  readonly instances: { has(instance: string): boolean }
  /** When the last successful list of volumes began. */
  readonly listedAt: number | undefined
}

/** How long to search for a volume after its create response was lost. */
const AMBIGUOUS_CREATE_TIMEOUT_MS = 5 * MINUTE_MS
/** Grace period in which "not found" is ignored, because a new ID may not have propagated in the cloud yet. */
const ID_PROPAGATION_MS = 2 * MINUTE_MS
/** Delay before a volume that failed at its creation is deleted, which paces the next attempts. */
const FAILED_CREATE_DELAY_MS = 2 * MINUTE_MS
const RETRY = { baseMs: 500, maxMs: 30_000 } as const
const POLLS_PER_DOUBLING = 4
/** Backoff after an error that is unlikely to pass by itself. */
const SLOW_RETRY = { baseMs: 5_000, maxMs: 2 * MINUTE_MS } as const

/** Whether an error usually passes by itself. */
export function isTransient({ code }: CallError): boolean {
  return code === 'unavailable' || code === 'ambiguous' || code === 'throttled' || code === 'conflict'
}

/** The instances that have or may have a volume, although this deployment does not entitle them to it. */
export function otherUsersOf(record: VolumeRecord, desired: DesiredVolume | undefined): readonly string[] {
  const { volume, writer } = record
  const entitled = new Set(
    [desired?.machine, ...(volume?.isShareable === true ? (desired?.sharers ?? []) : [])].map((user) => user?.instance),
  )
  const attached = (volume?.attachments ?? []).map(({ instance }) => instance).filter((one) => !entitled.has(one))
  const formerWriter = writer === undefined || writer === desired?.machine?.instance ? [] : [writer]
  return [...new Set([...formerWriter, ...attached])]
}

/**
 * The steps that a volume needs now, most urgent first.
 *
 * @param desired - of the cluster that has the volume; undefined if none has
 */
export function callsFor(
  record: VolumeRecord,
  { goneInstances, releasedBy }: VolumeWork,
  desired: DesiredVolume | undefined,
  { isCreateRepeatable, instances, listedAt }: CallInputs,
): readonly VolumeCall[] {
  const release = (instance: string): VolumeCall => {
    if (instance === '') return { type: 'poll' }
    if (goneInstances.includes(instance) || releasedBy.includes(instance)) return { type: 'detach', instance }
    if (!instances.has(instance)) return { type: 'check', instance }
    // A machine that is running may have the volume mounted. That matters only if its data is to be kept.
    return { type: record.phase === 'deleting' ? 'detach' : 'wait', instance }
  }
  switch (record.phase) {
    case 'pending':
      // The volume may exist without a record, if the journal was lost or restored from a backup.
      return (listedAt ?? -Infinity) >= record.since ? [{ type: 'create', isFirst: true }] : []
    case 'requested':
      return isCreateRepeatable && desired?.sizeGiB === record.request?.sizeGiB
        ? [{ type: 'create', isFirst: false }]
        : [{ type: 'poll' }]
    case 'creating':
    case 'found':
      return [{ type: 'poll' }]
    case 'ready':
      return [
        ...otherUsersOf(record, desired).map(release),
        ...(desired === undefined ? [] : callsToUse(record, desired)),
      ]
    case 'deleting': {
      const attachments = record.volume?.attachments ?? []
      return attachments.length === 0 ? [{ type: 'delete' }] : attachments.map(({ instance }) => release(instance))
    }
    case 'lost':
      return []
  }
}

function callsToUse(record: VolumeRecord, desired: DesiredVolume): readonly VolumeCall[] {
  const { volume, writer, reservedGiB } = record
  const { machine, sharers } = desired
  if (volume === undefined) return []
  const isFree = volume.isShareable
    ? writer === undefined || writer === machine?.instance
    : otherUsersOf(record, desired).length === 0
  const users = [...(isFree && machine !== undefined ? [machine] : []), ...(volume.isShareable ? sharers : [])]
  const attached = new Set(volume.attachments.flatMap(({ instance, state }) => (state === 'attached' ? instance : [])))
  const attaches = users.flatMap(({ instance, isRunning }): VolumeCall[] =>
    isRunning && instance !== undefined && !attached.has(instance) ? [{ type: 'attach', instance }] : [],
  )
  if (volume.state !== 'ready') return [...(volume.state === 'busy' ? attaches : []), { type: 'poll' }]
  // Cinder cannot grow the volume of a server that is still shelved.
  if (volume.attachments.some(({ state }) => state === 'attaching')) return attaches
  const sizeGiB = Math.min(reservedGiB, desired.sizeGiB)
  return sizeGiB > volume.sizeGiB ? [...attaches, { type: 'grow', sizeGiB }] : attaches
}

/** Replaces the open steps with these, and keeps the history of those that were open before. */
export function withCalls(
  work: VolumeWork,
  calls: readonly VolumeCall[],
  revision: number | undefined,
  now: number,
): VolumeWork {
  const history = revision === work.revision ? [work.pausedGrowth ?? [], work.attempts].flat() : []
  const earlier = new Map(history.map((one) => [keyOf(one.call), one]))
  const isWaiting = calls.some(({ type }) => type === 'poll')
  const pausedGrowth = isWaiting ? history.findLast(({ call }) => call.type === 'grow') : undefined
  const open = work.isStale ? [{ type: 'refresh' } as const, ...calls] : calls
  const attempts = open.map((call) => ({ since: now, tries: 0, dueAt: now, ...earlier.get(keyOf(call)), call }))
  return { ...work, attempts, pausedGrowth, revision }
}

/** The steps that can be taken when they are due. Nothing is changed on the basis of a stale view. */
export function runnableAttempts({ isBusy, isStale, attempts }: VolumeWork): readonly Attempt[] {
  return isBusy ? [] : attempts.filter(({ call }) => (isStale ? call.type === 'refresh' : call.type !== 'wait'))
}

/** What must be persisted before a call is sent. */
export function beforeCall(
  record: VolumeRecord,
  call: VolumeCall,
  desired: DesiredVolume | undefined,
  now: number,
): VolumeRecord {
  if (call.type === 'create') return { ...record, phase: 'requested', since: now }
  if (call.type === 'detach' && record.volume !== undefined) {
    // A deployment may add the volume again while the call is in flight, and the machine must not mount it then.
    const attachments = record.volume.attachments.map((one) =>
      one.instance === call.instance ? ({ ...one, state: 'detaching' } as const) : one,
    )
    const writer = record.writer === call.instance ? undefined : record.writer
    const detaching = { ...record, writer, volume: { ...record.volume, attachments } }
    return isSameJson(detaching, record) ? record : detaching
  }
  const isNewWriter =
    call.type === 'attach' && call.instance === desired?.machine?.instance && call.instance !== record.writer
  return isNewWriter ? { ...record, writer: call.instance } : record
}

/** Applies the outcome of a call. */
export function afterCall(
  record: VolumeRecord,
  before: VolumeWork,
  call: VolumeCall,
  result: CallResult,
  now: number,
): VolumeStep {
  const error = result.type === 'failed' ? { code: result.code, message: result.message } : undefined
  const { baseMs, maxMs } = error === undefined || isTransient(error) ? RETRY : SLOW_RETRY
  // A head waits for its volume, so polls slow down more gently than retries.
  const triesPerDoubling = error === undefined && call.type === 'poll' ? POLLS_PER_DOUBLING : 1
  const attempts = before.attempts.map((attempt) =>
    keyOf(attempt.call) === keyOf(call)
      ? {
          ...attempt,
          error,
          tries: attempt.tries + 1,
          dueAt: now + backoffMs(Math.floor(attempt.tries / triesPerDoubling), baseMs, maxMs),
        }
      : attempt,
  )
  const work = { ...before, attempts, isBusy: false }
  switch (call.type) {
    case 'create':
      return afterCreate(record, work, call.isFirst, result, now)
    case 'refresh':
    case 'poll':
      if (result.type === 'failed') return { record, work }
      return {
        record: result.type === 'seen' ? withVolume(record, result.volume, now) : withoutVolume(record, now),
        work: { ...work, isStale: false, attempts: attempts.filter((attempt) => attempt.call.type !== 'refresh') },
      }
    case 'check': {
      // The volume may also have been detached from it at the provider.
      if (result.type !== 'missing') return { record, work: { ...work, isStale: true } }
      return {
        record: record.writer === call.instance ? { ...record, writer: undefined } : record,
        work: { ...work, goneInstances: [...work.goneInstances, call.instance] },
      }
    }
    default:
      return { record, work: { ...work, isStale: true } }
  }
}

function afterCreate(
  record: VolumeRecord,
  work: VolumeWork,
  isFirst: boolean,
  result: CallResult,
  now: number,
): VolumeStep {
  if (result.type === 'created') {
    const volume: ObservedVolume = {
      ...{ id: result.id, state: 'creating', sizeGiB: record.reservedGiB },
      ...{ zone: undefined, isShareable: false, attachments: [] },
    }
    return {
      record: { ...record, volume, phase: 'creating', since: now, billedUntil: now },
      work: { ...work, isStale: true },
    }
  }
  // A repeated request may be refused because of the volume that the first one created.
  const isRefused = isFirst && result.type === 'failed' && result.code !== 'ambiguous' && result.code !== 'conflict'
  return isRefused
    ? { record: { ...record, phase: 'pending', since: record.createdAt }, work }
    : { record, work: { ...work, isStale: true } }
}

/** Drops what the agent does not track, and what JSON would drop. */
export function toObserved({ id, state, error, sizeGiB, zone, isShareable, attachments }: Volume): ObservedVolume {
  return { id, state, error, sizeGiB, zone, isShareable, attachments }
}

/** Updates a record with its volume. Returns the same object if nothing has changed. */
export function withVolume(record: VolumeRecord, seen: Volume, now: number): VolumeRecord {
  const volume = toObserved(seen)
  const updated = isSameJson(volume, record.volume) ? record : { ...record, volume }
  switch (record.phase) {
    case 'pending':
    case 'requested':
      return withVolume({ ...updated, phase: 'creating', since: now, billedUntil: now }, seen, now)
    case 'creating': {
      if (seen.state === 'ready' || seen.state === 'busy') return { ...updated, phase: 'ready', since: now }
      // An old record may come from a backup of the journal, and its volume may have been in use since.
      const isUnused = now - record.createdAt < DAY_MS && seen.attachments.length === 0
      const isDue = seen.state === 'failed' && isUnused && now - record.since >= FAILED_CREATE_DELAY_MS
      return isDue ? { ...updated, phase: 'deleting', since: now, deletedBy: 'agent' } : updated
    }
    case 'found':
      return { ...updated, phase: 'ready', since: now, billedUntil: now }
    default:
      return updated
  }
}

function withoutVolume(record: VolumeRecord, now: number): VolumeRecord | undefined {
  const lost = { ...record, phase: 'lost', since: now, volume: undefined, writer: undefined, isNew: false } as const
  switch (record.phase) {
    case 'requested':
      return now - record.since >= AMBIGUOUS_CREATE_TIMEOUT_MS ? { ...record, phase: 'pending', since: now } : record
    case 'creating':
      return now - record.since < ID_PROPAGATION_MS ? record : undefined
    case 'found':
      return undefined
    case 'ready':
      return lost
    case 'deleting':
      return record.deletedBy === 'cloud-owner' ? lost : undefined
    default:
      return record
  }
}

function keyOf(call: VolumeCall): string {
  return [call.type, 'instance' in call ? call.instance : '', 'sizeGiB' in call ? call.sizeGiB : ''].join(' ')
}
