import type { PeerId } from '@muster/mesh/mesh.ts'
import { backoffMs } from '@muster/protocol/time/backoff.ts'
import type { Instance, InstanceFailure, Reservation } from '../cloud/cloud.ts'
import {
  type CapacityType,
  hasMember,
  type InstanceRecord,
  type Phase,
  type Termination,
  type TerminationReason,
  terminationOf,
} from './instance-record.ts'

/**
 * The events that drive an instance record. Instance events come from the cloud; `joined` and `drained` come from the
 * mesh.
 */
export type RecordEvent =
  /** Limits and backoffs now allow the launch, with this capacity type. */
  | { readonly type: 'start'; readonly capacityType: CapacityType }
  | { readonly type: 'reserved'; readonly reservation: Reservation }
  | { readonly type: 'created'; readonly instance: string }
  /** The create request failed and definitely made no instance. */
  | { readonly type: 'refused'; readonly failure: InstanceFailure }
  /** The outcome of the create request is unknown. */
  | { readonly type: 'no-response' }
  /** The cloud returned this record's instance. */
  | { readonly type: 'seen'; readonly instance: Instance }
  /** A search by name found no instance. It may still appear later. */
  | { readonly type: 'not-found' }
  /** The instance is missing from a full list. This alone proves nothing. */
  | { readonly type: 'unlisted' }
  /** A `get` by ID confirmed that the instance does not exist. */
  | { readonly type: 'confirmed-gone'; readonly instance: string }
  | { readonly type: 'released' }
  /** A delete or release call failed and must be retried. */
  | { readonly type: 'delete-failed' }
  | MachineJoined
  | { readonly type: 'drain'; readonly termination: Termination }
  | { readonly type: 'resume' }
  /** The machine has finished its work. */
  | { readonly type: 'drained' }
  /** The owner drains the machine for maintenance, or resumes it. */
  | { readonly type: 'maintain'; readonly isDesired: boolean }
  /** Terminate the machine now, without draining. */
  | { readonly type: 'end'; readonly termination: Termination }
  /** The agent has restarted, so responses to earlier requests are lost. */
  | { readonly type: 'restarted'; readonly wasRequested: boolean }
  | { readonly type: 'due' }

/** An event addressed to the record with this name. */
export interface RecordUpdate {
  readonly record: string
  readonly event: RecordEvent
}

/** A machine has joined with this record's token. */
interface MachineJoined {
  readonly type: 'joined'
  readonly peer: PeerId
  /** The machine's address inside its cloud, if known. */
  readonly address: string | undefined
  /** Whether it belongs to a scalable service. Users do not log in to workers. */
  readonly isWorker: boolean
}

/**
 * A side effect for one record. Effects run in order, one at a time per record, after the new state is persisted.
 * Results come back as events.
 * - `create`: send the journaled create request
 * - `find`: search for instances by name
 * - `get`: get the instance by ID
 * - `read-console`: save the last console lines for the user
 * - `delete`: delete the instance, then get it to confirm
 * - `release`: delete the associated resources
 * - `drain`, `resume`: notify the machine
 */
export type RecordEffect = 'create' | 'find' | 'get' | 'read-console' | 'delete' | 'release' | 'drain' | 'resume'

/** The result of an event: the new record and the effects to run. */
export interface RecordStep {
  readonly record: InstanceRecord
  readonly effects: readonly RecordEffect[]
}

/** Inputs of `nextRecord` besides the record and the event. */
export interface RecordRules {
  readonly now: number
  /** How long a booting machine may take to join. It adapts to the boot times observed in this cloud. */
  readonly bootTimeoutMs: number
  /** See `CloudTraits`. */
  readonly isCreateRepeatable: boolean
}

/** Interval between searches for an instance whose create response was lost. */
const FIND_INTERVAL_MS = 15_000
/** How long to search after a lost create response. By then no instance will appear, or it would have no network. */
const AMBIGUOUS_CREATE_TIMEOUT_MS = 300_000
/** Grace period in which "not found" is ignored, because a new ID may not have propagated in the cloud yet. */
const ID_PROPAGATION_MS = 120_000
/** How long a machine may stay powered off before it is deleted. Someone may power it on again. */
const STOPPED_TIMEOUT_MS = 600_000
/** Termination reasons for which the console output is saved, because it may explain them. */
const UNEXPLAINED_REASONS: ReadonlySet<TerminationReason> = new Set(['not-joined', 'failed', 'silent'])
const DELETE_RETRY_BASE_MS = 5_000
const DELETE_RETRY_MAX_MS = 300_000

/**
 * The state machine of one instance record. It accepts any event in any phase: a stale event, such as a late response
 * or a join after the timeout, never reverses a decision and never creates a second instance.
 */
export function nextRecord(record: InstanceRecord, event: RecordEvent, rules: RecordRules): RecordStep {
  if (record.phase === 'gone') return stay(record)
  switch (event.type) {
    case 'start':
      return record.phase === 'pending'
        ? enter({ ...record, capacityType: event.capacityType, requestedAt: rules.now }, 'requested', rules, ['create'])
        : stay(record)
    case 'reserved':
      return stay({ ...record, reservation: event.reservation })
    case 'created':
      return found({ ...record, instance: event.instance }, rules)
    case 'refused':
      return refused(record, event.failure, rules)
    case 'no-response':
      return noResponse(record, rules)
    case 'seen':
      return seen(record, event.instance, rules)
    case 'not-found':
      return notFound(record, rules)
    case 'unlisted':
      return isRunning(record) && record.instance !== undefined ? stay(record, ['get']) : stay(record)
    case 'confirmed-gone':
      return confirmedGone(record, event.instance, rules)
    case 'released':
      return record.phase === 'deleting' && record.instance === undefined
        ? enter({ ...record, reservation: undefined }, 'gone', rules)
        : stay(record)
    case 'delete-failed':
      return record.phase === 'deleting' ? stay(scheduleRetry(record, rules)) : stay(record)
    case 'joined':
      return joined(record, event, rules)
    case 'drain':
      return drain(record, event.termination, rules)
    case 'resume':
      return record.phase === 'draining'
        ? enter({ ...record, termination: undefined }, 'joined', rules, ['resume'])
        : stay(record)
    case 'drained':
      return drained(record, rules)
    case 'maintain':
      return maintain(record, event.isDesired)
    case 'end':
      return end(record, event.termination, rules)
    case 'restarted':
      return restarted(record, event.wasRequested, rules)
    case 'due':
      return due(record, rules)
  }
}

/**
 * Whether a machine with a valid token for this record may join. The instance ID may still be unknown, because a join
 * proves that an ambiguous create succeeded.
 */
export function mayJoin({ phase, termination, peer }: InstanceRecord, joiningPeer: PeerId): boolean {
  if (peer !== undefined) return peer === joiningPeer && (phase === 'joined' || phase === 'draining')
  // An adopted record, whose peer ID is not known yet.
  if (phase === 'joined' || phase === 'draining') return true
  return termination === undefined && (phase === 'requested' || phase === 'ambiguous' || phase === 'booting')
}

function joined(record: InstanceRecord, { peer, address, isWorker }: MachineJoined, rules: RecordRules): RecordStep {
  if (!mayJoin(record, peer)) return stay(record)
  if (record.peer === peer) return stay(address === undefined ? record : { ...record, address })
  if (record.phase === 'draining') return stay({ ...record, peer, address }, ['drain'])
  const known = { ...record, peer, address }
  if (record.instance === undefined) return enter(known, 'joined', rules, ['find'])
  // Refresh the addresses now, because users may want to log in. Workers can wait for the next list.
  return enter(known, 'joined', rules, isWorker ? [] : ['get'])
}

/** Handles the first confirmation that a record's instance exists. */
function found(record: InstanceRecord, rules: RecordRules): RecordStep {
  if (record.phase === 'deleting') return stay(record, ['delete'])
  if (record.phase !== 'requested' && record.phase !== 'ambiguous') return stay(record)
  const booting = enter(record, 'booting', rules)
  return record.termination === undefined ? booting : end(booting.record, record.termination, rules)
}

function refused(record: InstanceRecord, failure: InstanceFailure, rules: RecordRules): RecordStep {
  // Ignore a rejected retry: the cause may be the instance that the first attempt created.
  if (record.phase !== 'requested') return stay(record)
  const termination = record.termination ?? terminationOf('refused', failure)
  return enter({ ...record, termination }, 'deleting', rules, ['release'])
}

function noResponse(record: InstanceRecord, rules: RecordRules): RecordStep {
  return record.phase === 'requested' ? stay(ambiguous(record, rules)) : stay(record)
}

function seen(record: InstanceRecord, instance: Instance, rules: RecordRules): RecordStep {
  // A late response about a duplicate must not terminate the instance that was kept.
  if ((record.instance ?? instance.id) !== instance.id && !hasMember(record, instance)) return stay(record)
  // Keep the record's identity if nothing changed, so that frequent lists cause no writes.
  const known = record.instance === instance.id ? record : { ...record, instance: instance.id }
  switch (record.phase) {
    case 'pending':
    case 'gone':
      return stay(record)
    case 'requested':
    case 'ambiguous':
      // The instance was created but not started. Only a retry of the create completes it.
      if (instance.state === 'stopped' && record.termination === undefined && rules.isCreateRepeatable) {
        return stay(scheduleFind(record, rules), ['create'])
      }
      return checkFoundInstance(found(known, rules), instance, rules)
    case 'deleting':
      // Seeing the instance must not postpone the next delete attempt.
      return stay(known)
    default:
      return checkInstanceState(known, instance, rules)
  }
}

/** Checks the state of a newly found instance, which may already have failed. */
function checkFoundInstance(step: RecordStep, instance: Instance, rules: RecordRules): RecordStep {
  return step.record.phase === 'booting' ? checkInstanceState(step.record, instance, rules) : step
}

/** Reacts to the cloud-reported state of an instance that should be running. */
function checkInstanceState(record: InstanceRecord, { state, failure }: Instance, rules: RecordRules): RecordStep {
  if (state === 'failed') return end(record, terminationOf('failed', failure), rules)
  if (state === 'ending') return end(record, terminationOf('deleted', failure), rules)
  if (state === 'stopped' && record.phase === 'draining')
    return end(record, record.termination ?? terminationOf('stopped'), rules)
  if (state === 'running')
    return stay(record.stoppedSince === undefined ? record : { ...record, stoppedSince: undefined })
  // A machine in maintenance may stay powered off indefinitely.
  if (state !== 'stopped' || record.maintenance !== undefined) return stay(record)
  const stoppedSince = record.stoppedSince ?? rules.now
  if (rules.now - stoppedSince < STOPPED_TIMEOUT_MS) return stay({ ...record, stoppedSince })
  return end(record, terminationOf('stopped'), rules)
}

function notFound(record: InstanceRecord, rules: RecordRules): RecordStep {
  if (record.phase !== 'ambiguous') return stay(record)
  if (rules.now - record.since >= AMBIGUOUS_CREATE_TIMEOUT_MS) {
    return enter({ ...record, termination: record.termination ?? terminationOf('create-timeout') }, 'deleting', rules, [
      'release',
    ])
  }
  const mayRepeat = rules.isCreateRepeatable && record.termination === undefined
  return stay(scheduleFind(record, rules), mayRepeat ? ['create'] : [])
}

function confirmedGone(record: InstanceRecord, instance: string, rules: RecordRules): RecordStep {
  if (record.instance !== instance) return stay(record)
  const isFresh = record.phase !== 'deleting' && rules.now - (record.requestedAt ?? 0) < ID_PROPAGATION_MS
  if (isFresh) return stay(record)
  const termination = record.termination ?? terminationOf('deleted')
  return enter({ ...record, instance: undefined, termination }, 'deleting', rules, ['release'])
}

function maintain(record: InstanceRecord, isDesired: boolean): RecordStep {
  if (isDesired === (record.maintenance !== undefined)) return stay(record)
  const effects: readonly RecordEffect[] = record.phase === 'joined' ? [isDesired ? 'drain' : 'resume'] : []
  return stay({ ...record, maintenance: isDesired ? 'draining' : undefined }, effects)
}

function drained(record: InstanceRecord, rules: RecordRules): RecordStep {
  if (record.phase === 'draining') return end(record, record.termination ?? terminationOf('scale-down'), rules)
  return stay(record.maintenance === 'draining' ? { ...record, maintenance: 'drained' } : record)
}

function drain(record: InstanceRecord, termination: Termination, rules: RecordRules): RecordStep {
  if (record.maintenance === 'drained') return end(record, termination, rules)
  if (record.phase === 'joined') return enter({ ...record, termination }, 'draining', rules, ['drain'])
  return record.phase === 'draining' ? stay({ ...record, termination }) : end(record, termination, rules)
}

/** Starts termination. If an instance may exist but its ID is unknown, it is searched for first. */
function end(record: InstanceRecord, termination: Termination, rules: RecordRules): RecordStep {
  const ended = { ...record, termination }
  if (record.phase === 'pending') return enter(ended, 'gone', rules)
  if (record.phase === 'deleting') return stay(record)
  if (record.phase === 'requested') return stay(ended)
  if (record.instance === undefined)
    return stay(record.phase === 'ambiguous' ? ended : ambiguous(ended, rules), ['find'])
  const isUnexplained = UNEXPLAINED_REASONS.has(termination.reason)
  return enter(ended, 'deleting', rules, isUnexplained ? ['read-console', 'delete'] : ['delete'])
}

function restarted(record: InstanceRecord, wasRequested: boolean, rules: RecordRules): RecordStep {
  switch (record.phase) {
    case 'requested':
      return wasRequested ? stay(ambiguous(record, rules), ['find']) : stay(enter(record, 'pending', rules).record)
    case 'deleting':
      return stay({ ...record, dueAt: rules.now, tries: 0 })
    case 'draining':
      return stay(record, ['drain'])
    default:
      return stay(record)
  }
}

function due(record: InstanceRecord, rules: RecordRules): RecordStep {
  if (rules.now < record.dueAt) return stay(record)
  switch (record.phase) {
    case 'ambiguous':
      return stay(scheduleFind(record, rules), ['find'])
    case 'booting': {
      // The boot timeout may have grown since the timer was set.
      const dueAt = record.since + rules.bootTimeoutMs
      return rules.now < dueAt ? stay({ ...record, dueAt }) : end(record, terminationOf('not-joined'), rules)
    }
    case 'deleting':
      return stay(scheduleRetry(record, rules), record.instance === undefined ? ['release'] : ['delete'])
    default:
      return stay({ ...record, dueAt: Number.POSITIVE_INFINITY })
  }
}

function isRunning({ phase }: InstanceRecord): boolean {
  return phase === 'booting' || phase === 'joined' || phase === 'draining'
}

function stay(record: InstanceRecord, effects: readonly RecordEffect[] = []): RecordStep {
  return { record, effects }
}

function enter(
  record: InstanceRecord,
  phase: Phase,
  rules: RecordRules,
  effects: readonly RecordEffect[] = [],
): RecordStep {
  const next = { ...record, phase, since: rules.now, tries: 0, dueAt: Number.POSITIVE_INFINITY }
  if (phase === 'booting') return { record: { ...next, dueAt: rules.now + rules.bootTimeoutMs }, effects }
  if (phase === 'deleting') return { record: scheduleRetry(next, rules), effects }
  return { record: next, effects }
}

function ambiguous(record: InstanceRecord, rules: RecordRules): InstanceRecord {
  return scheduleFind(enter(record, 'ambiguous', rules).record, rules)
}

function scheduleFind(record: InstanceRecord, { now }: RecordRules): InstanceRecord {
  return { ...record, dueAt: now + FIND_INTERVAL_MS }
}

function scheduleRetry(record: InstanceRecord, { now }: RecordRules): InstanceRecord {
  const waitMs = backoffMs(record.tries, DELETE_RETRY_BASE_MS, DELETE_RETRY_MAX_MS)
  return { ...record, tries: record.tries + 1, dueAt: now + waitMs }
}
