import type { PeerId } from '@muster/mesh/mesh.ts'
import type { Instance, InstanceFailure, Reservation } from '../cloud/cloud.ts'
import { type Ending, type EndReason, endingOf, hasMember, type Market, type Phase, type Place } from './place.ts'

/** What happens to a place. Events about an instance come from its cloud; `joined` and `drained` from the mesh. */
export type PlaceEvent =
  /** The agent's rules allow the request now, in this market. */
  | { readonly type: 'start'; readonly market: Market }
  | { readonly type: 'reserved'; readonly reservation: Reservation }
  | { readonly type: 'created'; readonly instance: string }
  /** The cloud has surely not made an instance. */
  | { readonly type: 'refused'; readonly failure: InstanceFailure }
  /** The request may have been carried out. */
  | { readonly type: 'unanswered' }
  /** The cloud shows the instance of this place. */
  | { readonly type: 'seen'; readonly instance: Instance }
  /** The cloud finds no instance for this place; that may be too early to say. */
  | { readonly type: 'not-found' }
  /** A full list of the cloud is without the instance; that alone means nothing. */
  | { readonly type: 'unlisted' }
  /** Asked for that one id, the cloud says that there is no such instance. */
  | { readonly type: 'confirmed-gone'; readonly instance: string }
  | { readonly type: 'released' }
  /** A call about the end of the place has failed; it is made again. */
  | { readonly type: 'not-ended' }
  | MachineJoined
  | { readonly type: 'drain'; readonly ending: Ending }
  | { readonly type: 'resume' }
  /** It has no more work. */
  | { readonly type: 'drained' }
  /** Its owner wants it drained, and to stay; or to work again. */
  | { readonly type: 'maintain'; readonly isWanted: boolean }
  /** The machine has to go now, whatever it does. */
  | { readonly type: 'end'; readonly ending: Ending }
  /** The agent has started again: answers to former requests will not come. */
  | { readonly type: 'restarted'; readonly wasRequested: boolean }
  | { readonly type: 'due' }

/** A machine has shown the token of this place. */
interface MachineJoined {
  readonly type: 'joined'
  readonly peer: PeerId
  /** By which its cloud knows it, if it knows that. */
  readonly address: string | undefined
  /** Whether it is one of many alike, to which people do not log in. */
  readonly isWorker: boolean
}

/**
 * What the agent does next for a place, after the new state is on disk. One at a time for each place, in order; each
 * answers with an event.
 *
 * `create` sends the journalled request · `find` looks for instances by the place's name · `look` asks for the one id ·
 * `read-console` keeps the last lines for people · `remove` asks for the deletion, then for the id · `release` deletes what
 * else was made · `drain`, `resume` tell the machine
 */
export type PlaceEffect = 'create' | 'find' | 'look' | 'read-console' | 'remove' | 'release' | 'drain' | 'resume'

/** A place after an event, and what is to be done. */
export interface PlaceStep {
  readonly place: Place
  readonly effects: readonly PlaceEffect[]
}

/** What the steps depend on besides the event. */
export interface PlaceRules {
  readonly now: number
  /** From the request to the first sign of a member; adapts to what boots need here. */
  readonly bootLimitMs: number
  /** See `CloudTraits`. */
  readonly isCreateRepeatable: boolean
}

/** Between two looks for an instance whose answer was lost. */
const FIND_EVERY_MS = 15_000
/** A create without an answer that has made nothing until then never will, or its instance has no network. */
const NEVER_CAME_MS = 300_000
/** Clouds may not know a fresh id yet. */
const FRESH_MS = 120_000
/** A machine that somebody has switched off may be switched on again before this. */
const STOPPED_LIMIT_MS = 600_000
/** Ends that the last lines of a console may explain. */
const MYSTERIES: ReadonlySet<EndReason> = new Set(['not-joined', 'failed', 'silent'])
const REMOVE_AGAIN_MS = 5_000
const MAX_REMOVE_AGAIN_MS = 300_000

/**
 * What becomes of a place. Total: an event that no longer fits (an answer that comes late, a member that was given up)
 * changes nothing that was decided, and never makes a second instance.
 */
export function nextPlace(place: Place, event: PlaceEvent, rules: PlaceRules): PlaceStep {
  if (place.phase === 'gone') return stay(place)
  switch (event.type) {
    case 'start':
      return place.phase === 'wanted'
        ? enter({ ...place, market: event.market, askedAt: rules.now }, 'asked', rules, ['create'])
        : stay(place)
    case 'reserved':
      return stay({ ...place, reservation: event.reservation })
    case 'created':
      return found({ ...place, instance: event.instance }, rules)
    case 'refused':
      return refused(place, event.failure, rules)
    case 'unanswered':
      return unanswered(place, rules)
    case 'seen':
      return seen(place, event.instance, rules)
    case 'not-found':
      return notFound(place, rules)
    case 'unlisted':
      return isRunning(place) && place.instance !== undefined ? stay(place, ['look']) : stay(place)
    case 'confirmed-gone':
      return confirmedGone(place, event.instance, rules)
    case 'released':
      return place.phase === 'deleting' && place.instance === undefined
        ? enter({ ...place, reservation: undefined }, 'gone', rules)
        : stay(place)
    case 'not-ended':
      return place.phase === 'deleting' ? stay(tryLater(place, rules)) : stay(place)
    case 'joined':
      return joined(place, event, rules)
    case 'drain':
      return drain(place, event.ending, rules)
    case 'resume':
      return place.phase === 'draining'
        ? enter({ ...place, ending: undefined }, 'joined', rules, ['resume'])
        : stay(place)
    case 'drained':
      return drained(place, rules)
    case 'maintain':
      return maintain(place, event.isWanted)
    case 'end':
      return end(place, event.ending, rules)
    case 'restarted':
      return restarted(place, event.wasRequested, rules)
    case 'due':
      return due(place, rules)
  }
}

/**
 * Whether a machine with a valid token of this place may be a member. It settles what an answer of the cloud has left
 * open, so the cloud need not have told the instance yet.
 */
export function mayJoin({ phase, ending, peer }: Place, applicant: PeerId): boolean {
  if (peer !== undefined) return peer === applicant && (phase === 'joined' || phase === 'draining')
  // A machine that was found without the journal: its member was not heard yet.
  if (phase === 'joined' || phase === 'draining') return true
  return ending === undefined && (phase === 'asked' || phase === 'ambiguous' || phase === 'booting')
}

function joined(place: Place, { peer, address, isWorker }: MachineJoined, rules: PlaceRules): PlaceStep {
  if (!mayJoin(place, peer)) return stay(place)
  if (place.peer === peer) return stay(address === undefined ? place : { ...place, address })
  if (place.phase === 'draining') return stay({ ...place, peer, address }, ['drain'])
  const known = { ...place, peer, address }
  if (place.instance === undefined) return enter(known, 'joined', rules, ['find'])
  // The cloud may have given it addresses since it was made, and people want to log in now. Those of workers come with
  // the next list.
  return enter(known, 'joined', rules, isWorker ? [] : ['look'])
}

/** The cloud has an instance for a place that waited for one. */
function found(place: Place, rules: PlaceRules): PlaceStep {
  if (place.phase === 'deleting') return stay(place, ['remove'])
  if (place.phase !== 'asked' && place.phase !== 'ambiguous') return stay(place)
  const booting = enter(place, 'booting', rules)
  return place.ending === undefined ? booting : end(booting.place, place.ending, rules)
}

function refused(place: Place, failure: InstanceFailure, rules: PlaceRules): PlaceStep {
  // A repeated request may be refused because of the instance that the first one has made.
  if (place.phase !== 'asked') return stay(place)
  const ending = place.ending ?? endingOf('refused', failure)
  return enter({ ...place, ending }, 'deleting', rules, ['release'])
}

function unanswered(place: Place, rules: PlaceRules): PlaceStep {
  return place.phase === 'asked' ? stay(ambiguous(place, rules)) : stay(place)
}

function seen(place: Place, instance: Instance, rules: PlaceRules): PlaceStep {
  // A late answer about a double must not end the machine that has stayed.
  if ((place.instance ?? instance.id) !== instance.id && !hasMember(place, instance)) return stay(place)
  // Lists come often, and a place that has not changed is not written down again.
  const known = place.instance === instance.id ? place : { ...place, instance: instance.id }
  switch (place.phase) {
    case 'wanted':
    case 'gone':
      return stay(place)
    case 'asked':
    case 'ambiguous':
      // Made, but not started: only a repeated request finishes what the first one has begun.
      if (instance.state === 'stopped' && place.ending === undefined && rules.isCreateRepeatable) {
        return stay(lookLater(place, rules), ['create'])
      }
      return settle(found(known, rules), instance, rules)
    case 'deleting':
      // They must not put off the next try.
      return stay(known)
    default:
      return judge(known, instance, rules)
  }
}

/** An instance may have failed before it was found. */
function settle(step: PlaceStep, instance: Instance, rules: PlaceRules): PlaceStep {
  return step.place.phase === 'booting' ? judge(step.place, instance, rules) : step
}

/** A machine that should run, as its cloud shows it. */
function judge(place: Place, { state, failure }: Instance, rules: PlaceRules): PlaceStep {
  if (state === 'failed') return end(place, endingOf('failed', failure), rules)
  if (state === 'ending') return end(place, endingOf('deleted', failure), rules)
  if (state === 'stopped' && place.phase === 'draining') return end(place, place.ending ?? endingOf('stopped'), rules)
  if (state === 'running') return stay(place.stoppedSince === undefined ? place : { ...place, stoppedSince: undefined })
  // Its owner may switch a drained machine off for as long as the work on it takes.
  if (state !== 'stopped' || place.maintenance !== undefined) return stay(place)
  const stoppedSince = place.stoppedSince ?? rules.now
  if (rules.now - stoppedSince < STOPPED_LIMIT_MS) return stay({ ...place, stoppedSince })
  return end(place, endingOf('stopped'), rules)
}

function notFound(place: Place, rules: PlaceRules): PlaceStep {
  if (place.phase !== 'ambiguous') return stay(place)
  if (rules.now - place.since >= NEVER_CAME_MS) {
    return enter({ ...place, ending: place.ending ?? endingOf('never-came') }, 'deleting', rules, ['release'])
  }
  const mayRepeat = rules.isCreateRepeatable && place.ending === undefined
  return stay(lookLater(place, rules), mayRepeat ? ['create'] : [])
}

function confirmedGone(place: Place, instance: string, rules: PlaceRules): PlaceStep {
  if (place.instance !== instance) return stay(place)
  const isFresh = place.phase !== 'deleting' && rules.now - (place.askedAt ?? 0) < FRESH_MS
  if (isFresh) return stay(place)
  const ending = place.ending ?? endingOf('deleted')
  return enter({ ...place, instance: undefined, ending }, 'deleting', rules, ['release'])
}

function maintain(place: Place, isWanted: boolean): PlaceStep {
  if (isWanted === (place.maintenance !== undefined)) return stay(place)
  const effects: readonly PlaceEffect[] = place.phase === 'joined' ? [isWanted ? 'drain' : 'resume'] : []
  return stay({ ...place, maintenance: isWanted ? 'draining' : undefined }, effects)
}

function drained(place: Place, rules: PlaceRules): PlaceStep {
  if (place.phase === 'draining') return end(place, place.ending ?? endingOf('unwanted'), rules)
  return stay(place.maintenance === 'draining' ? { ...place, maintenance: 'drained' } : place)
}

function drain(place: Place, ending: Ending, rules: PlaceRules): PlaceStep {
  if (place.maintenance === 'drained') return end(place, ending, rules)
  if (place.phase === 'joined') return enter({ ...place, ending }, 'draining', rules, ['drain'])
  return place.phase === 'draining' ? stay({ ...place, ending }) : end(place, ending, rules)
}

/** An instance that may exist is found first, and then deleted. */
function end(place: Place, ending: Ending, rules: PlaceRules): PlaceStep {
  const ended = { ...place, ending }
  if (place.phase === 'wanted') return enter(ended, 'gone', rules)
  if (place.phase === 'deleting') return stay(place)
  if (place.phase === 'asked') return stay(ended)
  if (place.instance === undefined) return stay(place.phase === 'ambiguous' ? ended : ambiguous(ended, rules), ['find'])
  const isMystery = MYSTERIES.has(ending.reason)
  return enter(ended, 'deleting', rules, isMystery ? ['read-console', 'remove'] : ['remove'])
}

function restarted(place: Place, wasRequested: boolean, rules: PlaceRules): PlaceStep {
  switch (place.phase) {
    case 'asked':
      return wasRequested ? stay(ambiguous(place, rules), ['find']) : stay(enter(place, 'wanted', rules).place)
    case 'deleting':
      return stay({ ...place, dueAt: rules.now, tries: 0 })
    case 'draining':
      return stay(place, ['drain'])
    default:
      return stay(place)
  }
}

function due(place: Place, rules: PlaceRules): PlaceStep {
  if (rules.now < place.dueAt) return stay(place)
  switch (place.phase) {
    case 'ambiguous':
      return stay(lookLater(place, rules), ['find'])
    case 'booting': {
      // Others may have shown meanwhile that boots are slow here.
      const dueAt = place.since + rules.bootLimitMs
      return rules.now < dueAt ? stay({ ...place, dueAt }) : end(place, endingOf('not-joined'), rules)
    }
    case 'deleting':
      return stay(tryLater(place, rules), place.instance === undefined ? ['release'] : ['remove'])
    default:
      return stay({ ...place, dueAt: Number.POSITIVE_INFINITY })
  }
}

function isRunning({ phase }: Place): boolean {
  return phase === 'booting' || phase === 'joined' || phase === 'draining'
}

function stay(place: Place, effects: readonly PlaceEffect[] = []): PlaceStep {
  return { place, effects }
}

function enter(place: Place, phase: Phase, rules: PlaceRules, effects: readonly PlaceEffect[] = []): PlaceStep {
  const next = { ...place, phase, since: rules.now, tries: 0, dueAt: Number.POSITIVE_INFINITY }
  if (phase === 'booting') return { place: { ...next, dueAt: rules.now + rules.bootLimitMs }, effects }
  if (phase === 'deleting') return { place: tryLater(next, rules), effects }
  return { place: next, effects }
}

function ambiguous(place: Place, rules: PlaceRules): Place {
  return lookLater(enter(place, 'ambiguous', rules).place, rules)
}

function lookLater(place: Place, { now }: PlaceRules): Place {
  return { ...place, dueAt: now + FIND_EVERY_MS }
}

function tryLater(place: Place, { now }: PlaceRules): Place {
  const waitMs = Math.min(REMOVE_AGAIN_MS * 2 ** place.tries, MAX_REMOVE_AGAIN_MS)
  return { ...place, tries: place.tries + 1, dueAt: now + waitMs }
}
