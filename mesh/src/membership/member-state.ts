import type { Random } from '@muster/runtime/time/random.ts'
import { type DirectoryState, initialDirectory } from '../directory/directory-state.ts'
import { type DirectoryEvent, nextDirectory } from '../directory/next-directory.ts'
import type { Endpoint } from '../directory/resolve.ts'
import {
  nextPublication,
  nextRefresh,
  nextStatement,
  nextWithdrawal,
  type OwnRecords,
  startOwnRecords,
} from '../records/own-records.ts'
import { DEFAULT_REFRESH, DIRECTORY_REFRESH, type MeshRecord, type SignedRecord } from '../records/record.ts'
import { createRecordStore, type RecordStore, type RecordStoreLimits } from '../records/record-store.ts'
import { subscriptionsOf, type Topic, topicOf } from '../records/topics.ts'
import { compareVersions } from '../records/version.ts'
import type { PeerId } from '../trust/membership.ts'
import { type DialingStart, type DialingState, initialDialing } from './dialing/dialing-state.ts'
import { type DialingEvent, nextDialing } from './dialing/next-dialing.ts'
import type { DetectorEffect, DetectorEvent } from './failure-detector/detector-events.ts'
import { type DetectorOptions, type DetectorState, initialDetector } from './failure-detector/detector-state.ts'
import { nextDetector } from './failure-detector/next-detector.ts'
import type { MemberEffect, MemberIdentity, MemberStatement, Times } from './member-messages.ts'
import { createPendingRequests, type PendingRequests } from './pending-requests.ts'
import { type SyncSchedule, startSyncSchedule } from './sync-schedule.ts'

/** Minimum interval between refutations of an already refuted version. Two suspicions leave 3 s to refute. */
const REFUTE_INTERVAL_MS = 2_000

/** Dependencies of a member. */
export interface MemberDeps extends MemberIdentity {
  readonly dialing: Omit<DialingStart, 'self'>
  /** @default `DEFAULT_STORE_LIMITS` */
  readonly limits?: Partial<RecordStoreLimits>
  /** @default `DEFAULT_DETECTOR_OPTIONS` */
  readonly detector?: DetectorOptions
  /** Signs with the member's own key. */
  readonly sign: (record: MeshRecord) => SignedRecord
  /** For the jitter of refreshes. */
  readonly random: Pick<Random, 'fraction'>
}

/** State of one member; changed in this folder only. */
export interface MemberState {
  readonly deps: MemberDeps
  readonly self: PeerId
  readonly topic: Topic
  topics: readonly Topic[]
  readonly store: RecordStore
  readonly requests: PendingRequests
  detector: DetectorState
  dialing: DialingState
  directory: DirectoryState
  own: OwnRecords
  endpoints: ReadonlyMap<string, readonly Endpoint[]>
  syncSchedule: SyncSchedule
  refutedAt: number
  /** Time at which the failure detector is due, cached for the state it was computed from. */
  wake: { readonly of: DetectorState; readonly at: number } | undefined
  /** Monotonic milliseconds of the last idle tick. The failure detector learns of it with the next event. */
  lastTickAt: number
  /** Time before which ticks change nothing, cached for this state of the directory. */
  directoryIdle: { readonly of: DirectoryState; readonly until: number } | undefined
  hasLeft: boolean
}

/** Follows the topics of this member's role in the given clouds. */
export function follow(state: MemberState, clouds: readonly string[]): void {
  state.topics = subscriptionsOf(state.deps.membership, clouds)
}

/** State of a member that has just started. */
export function initialMember(deps: MemberDeps, at: Times): MemberState {
  const { membership, bootId, clouds } = deps
  const self = membership.peer
  return {
    deps,
    self,
    topics: subscriptionsOf(membership, clouds),
    topic: topicOf(membership),
    store: createRecordStore(deps.limits),
    requests: createPendingRequests(),
    detector: initialDetector(self, membership.slot.cloud, at.monotonic, deps.detector),
    dialing: initialDialing({ self, ...deps.dialing }, at.wall),
    directory: initialDirectory(self, membership.slot.cloud),
    own: startOwnRecords(self, bootId, topicOf(membership).name === 'directory' ? DIRECTORY_REFRESH : DEFAULT_REFRESH),
    endpoints: new Map(),
    syncSchedule: startSyncSchedule(self, at.monotonic),
    wake: undefined,
    lastTickAt: Number.NEGATIVE_INFINITY,
    directoryIdle: undefined,
    refutedAt: Number.NEGATIVE_INFINITY,
    hasLeft: false,
  }
}

/** Passes an event to the directory. */
export function updateDirectory(state: MemberState, event: DirectoryEvent, at: Times): void {
  state.directory = nextDirectory(state.directory, event, at.monotonic)
}

/** Passes an event to dialing. */
export function updateDialing(state: MemberState, event: DialingEvent, at: Times, effects: MemberEffect[]): void {
  const next = nextDialing(state.dialing, event, at.wall)
  state.dialing = next.state
  effects.push(...next.effects)
}

/** Passes an event to the failure detector and performs the effects. */
export function updateDetector(state: MemberState, event: DetectorEvent, at: Times, effects: MemberEffect[]): void {
  const { detector, lastTickAt } = state
  const next = nextDetector(
    detector.lastEventAt < lastTickAt ? { ...detector, lastEventAt: lastTickAt } : detector,
    event,
    at.monotonic,
  )
  state.detector = next.state
  for (const effect of next.effects) performDetectorEffect(state, effect, at, effects)
}

/** Turns effects of the failure detector into requests, records and notifications. */
function performDetectorEffect(state: MemberState, effect: DetectorEffect, at: Times, effects: MemberEffect[]): void {
  switch (effect.type) {
    case 'probe': {
      const { peer, probe, timeoutMs, suspected } = effect
      const id = state.requests.open({ type: 'probe', peer, probe })
      effects.push({ type: 'request', peer, id, body: { type: 'probe', suspected }, timeoutMs })
      return
    }
    case 'indirect-probe': {
      const { proxy, peer, probe, timeoutMs } = effect
      const id = state.requests.open({ type: 'indirect-probe', peer, probe })
      effects.push({ type: 'request', peer: proxy, id, body: { type: 'indirect-probe', peer }, timeoutMs })
      return
    }
    case 'respond-indirect-probe': {
      const { requester: peer, requestId: id, isReachable } = effect
      effects.push({ type: 'respond', peer, id, body: { type: 'reach', isReachable } })
      return
    }
    case 'suspect': {
      const payload = { reason: 'closed', ...effect.about } as const
      addStatement(state, { kind: 'suspicion', subject: effect.peer, payload }, at)
      publish(state, at, effects)
      return
    }
    case 'refute': {
      const last = { bootId: state.own.bootId, sequence: state.own.sequence - 1 }
      const isNew = compareVersions(effect.above, last) >= 0
      if (!isNew && at.monotonic - state.refutedAt < REFUTE_INTERVAL_MS) return
      state.refutedAt = at.monotonic
      state.own = nextRefresh(state.own, at.wall)
      publish(state, at, effects)
      return
    }
    case 'resumed':
      state.own = nextRefresh(state.own, at.wall)
      effects.push(effect)
      publish(state, at, effects)
      return
    case 'status-changed':
      onStatus(state, effect, at, effects)
      return
    case 'hang-up':
    case 'isolated':
    case 'recovered':
      effects.push(effect)
  }
}

function onStatus(
  state: MemberState,
  effect: Extract<DetectorEffect, { type: 'status-changed' }>,
  at: Times,
  effects: MemberEffect[],
): void {
  effects.push(effect)
  updateDirectory(state, { type: 'status', peer: effect.peer, status: effect.to }, at)
  if (effect.to === 'left') updateDialing(state, { type: 'forgotten', peer: effect.peer }, at, effects)
  // A suspicion that is refuted or confirmed is not published any more.
  if (effect.to !== 'suspect') state.own = nextWithdrawal(state.own, 'suspicion', effect.peer)
}

/** Publishes a statement from now on. */
export function addStatement(state: MemberState, statement: MemberStatement, at: Times): void {
  state.own = nextStatement(state.own, statement, at.wall)
  // This member's own service is also listed in its directory.
  if (statement.kind !== 'service') return
  const version = { bootId: state.own.bootId, sequence: state.own.sequence }
  const { subject: service, payload } = statement
  const { slot } = state.deps.membership
  updateDirectory(state, { type: 'stated', owner: state.self, service, version, payload, slot }, at)
}

/** Signs and publishes the records that are due. */
export function publish(state: MemberState, at: Times, effects: MemberEffect[]): void {
  const { own, publish: records } = nextPublication(state.own, at.wall, () => state.deps.random.fraction())
  state.own = own
  for (const record of records) {
    const signed = state.deps.sign(record)
    state.store.insert(signed, state.topic, at.wall)
    effects.push({ type: 'publish', topic: state.topic, signed })
  }
}
