import type { MemberStatus } from '../membership/failure-detector/detector-state.ts'
import type { ServicePayload } from '../records/payloads.ts'
import { compareVersions, type Version } from '../records/version.ts'
import { withEntry, withoutEntry } from '../state-machine.ts'
import type { PeerId } from '../trust/membership.ts'
import {
  type DirectoryState,
  type Experience,
  type Instance,
  instanceKey,
  type SlotGeneration,
} from './directory-state.ts'

/** Input of the directory. */
export type DirectoryEvent =
  /** A verified service record of another member or of this one. */
  | {
      readonly type: 'stated'
      readonly owner: PeerId
      readonly service: string
      readonly version: Version
      readonly payload: ServicePayload
      readonly slot?: SlotGeneration | undefined
    }
  /** The failure detector changed a member's status; undefined: forgotten. */
  | { readonly type: 'status'; readonly peer: PeerId; readonly status: MemberStatus | undefined }
  /** A member takes no new work, or takes it again. */
  | { readonly type: 'drains'; readonly peer: PeerId; readonly isDraining: boolean }
  /** A program or a probe used the service from this machine. */
  | { readonly type: 'used'; readonly owner: PeerId; readonly service: string; readonly isOk: boolean }
  | { readonly type: 'measured'; readonly peer: PeerId; readonly rttMs: number }
  /** About once a second. */
  | { readonly type: 'tick' }

/**
 * Applies an event to the directory. Pure; `resolve` reads the result. Old endpoints stay until newer records arrive,
 * because a possibly stale address is more useful than none.
 *
 * @param now - monotonic milliseconds
 */
export function nextDirectory(state: DirectoryState, event: DirectoryEvent, now: number): DirectoryState {
  switch (event.type) {
    case 'stated':
      return onStated(state, event, now)
    case 'status':
      return onStatus(state, event.peer, event.status)
    case 'drains':
      return withDraining(state, event.peer, event.isDraining)
    case 'used':
      return onUsed(state, instanceKey(event.service, event.owner), event.isOk, now)
    case 'measured':
      return onMeasured(state, event.peer, event.rttMs)
    case 'tick':
      return onTick(state, now)
  }
}

function onStated(
  state: DirectoryState,
  event: Extract<DirectoryEvent, { type: 'stated' }>,
  now: number,
): DirectoryState {
  const { owner, service, version, payload, slot } = event
  const key = instanceKey(service, owner)
  const known = state.instances.get(key)
  if (known !== undefined && compareVersions(version, known.version) <= 0) return state
  if (known === undefined && !hasCapacity(state, service)) return state
  const instance: Instance = { owner, service, version, payload, slot: slot ?? known?.slot, lastSeenAt: now }
  return { ...state, instances: withEntry(state.instances, key, instance) }
}

function hasCapacity(state: DirectoryState, service: string): boolean {
  const { maxInstances, maxPerService } = state.options
  if (state.instances.size >= maxInstances) return false
  let count = 0
  for (const one of state.instances.values()) if (one.service === service) count += 1
  return count < maxPerService
}

function onStatus(state: DirectoryState, peer: PeerId, status: MemberStatus | undefined): DirectoryState {
  const statuses = status === undefined ? withoutEntry(state.statuses, peer) : withEntry(state.statuses, peer, status)
  if (status !== undefined) return { ...state, statuses }
  const { draining } = withDraining(state, peer, false)
  const instances = new Map([...state.instances].filter(([, one]) => one.owner !== peer))
  const experiences = new Map([...state.experiences].filter(([key]) => instances.has(key)))
  return { ...state, statuses, draining, instances, experiences, rtts: withoutEntry(state.rtts, peer) }
}

function withDraining(state: DirectoryState, peer: PeerId, isDraining: boolean): DirectoryState {
  if (state.draining.has(peer) === isDraining) return state
  const others = [...state.draining].filter((one) => one !== peer)
  return { ...state, draining: new Set(isDraining ? [...others, peer] : others) }
}

function onUsed(state: DirectoryState, key: string, isOk: boolean, now: number): DirectoryState {
  if (!state.instances.has(key)) return state
  const known: Experience = state.experiences.get(key) ?? { failedAt: [], demotedAt: undefined }
  const next = isOk ? afterSuccess(known, state, now) : afterFailure(known, state, now)
  if (next === known) return state
  return { ...state, experiences: withEntry(state.experiences, key, next) }
}

function afterFailure(known: Experience, { options }: DirectoryState, now: number): Experience {
  const failedAt = [...known.failedAt, now].slice(-options.failures)
  const first = failedAt[0] ?? now
  const isDemoted = failedAt.length >= options.failures && now - first <= options.failureWindowMs
  return { failedAt, demotedAt: known.demotedAt ?? (isDemoted ? now : undefined) }
}

/** One success does not end a demotion; `goodMs` without a failure does. */
function afterSuccess(known: Experience, { options }: DirectoryState, now: number): Experience {
  const last = known.failedAt.at(-1)
  return last !== undefined && now - last >= options.goodMs ? { failedAt: [], demotedAt: undefined } : known
}

function onMeasured(state: DirectoryState, peer: PeerId, rttMs: number): DirectoryState {
  if (!Number.isFinite(rttMs) || rttMs < 0) return state
  const known = state.rtts.get(peer)
  const smooth = known === undefined ? rttMs : known + (rttMs - known) / 8
  return { ...state, rtts: withEntry(state.rtts, peer, smooth) }
}

/** Time before which ticks change nothing, unless an event comes. */
export function directoryDueAt({ experiences, instances, options }: DirectoryState): number {
  let at = Number.POSITIVE_INFINITY
  for (const [, { failedAt }] of experiences) at = Math.min(at, (failedAt.at(-1) ?? at) + options.goodMs)
  for (const [, { lastSeenAt }] of instances) at = Math.min(at, lastSeenAt + options.keepMs)
  return at
}

function onTick(state: DirectoryState, now: number): DirectoryState {
  if (now < directoryDueAt(state)) return state
  const { goodMs, keepMs } = state.options
  const isOver = (one: Experience) => now >= (one.failedAt.at(-1) ?? now) + goodMs
  const isOld = (one: Instance) => now >= one.lastSeenAt + keepMs
  const instances = new Map([...state.instances].filter(([, one]) => !isOld(one)))
  const experiences = new Map([...state.experiences].filter(([key, one]) => instances.has(key) && !isOver(one)))
  return { ...state, instances, experiences }
}
