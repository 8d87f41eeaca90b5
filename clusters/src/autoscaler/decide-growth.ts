import { countWords } from '@muster/protocol/format/count.ts'
import { spanWords } from '@muster/protocol/format/duration.ts'
import { sumOf } from '../planning/spread-machines.ts'
import { resume, start } from './choose-clouds.ts'
import type { Shortage } from './decide-phases.ts'
import {
  type CloudSight,
  type ClusterSight,
  hereOf,
  isAwaited,
  type QueueSight,
  type ScalableService,
  type SpareCloud,
  total,
} from './sight.ts'

/** Decisions are made so often. */
const DECIDE_EVERY_MS = 15_000
/** The next one, when a decision could not start all machines that it would have: by then the queue has told anew. */
export const DECIDE_AGAIN_MS = 5_000
/** Older numbers of a queue start nothing. */
const QUEUE_SIGHT_LIFE_MS = 90_000
/** Most machines of one decision, or as many as there are: one wrong number must not fill a cloud. */
export const LEAST_LIMIT = 32

/** Part of a service's machines that moves at a time while it has work. */
const MOVING_PART = 0.1

/** Machines that a service gets in one cloud, besides those that it has there. */
export interface GrowthOrder {
  readonly service: string
  readonly cloud: string
  readonly count: number
}

/** Why a service gets as many machines as it does. */
export interface GrowthReason {
  readonly service: string
  /** How the wish came about, with its numbers. */
  readonly need: string
  /** Why there are not more, what is in the way now before what would be next; empty when all that are needed come. */
  readonly obstacles: readonly string[]
}

/** A decision. */
export interface Growth {
  readonly orders: readonly GrowthOrder[]
  readonly reasons: readonly GrowthReason[]
  /** Machines with work that leave a cloud of their owner's choice now: they end their jobs first. */
  readonly moves: readonly GrowthOrder[]
  /** Machines for which there was no room. */
  readonly shortages: readonly Shortage[]
  /** What the clouds can take after the orders, by name. */
  readonly rooms: ReadonlyMap<string, number>
  /** Time until the next decision. */
  readonly nextMs: number
}

interface Need {
  readonly count: number
  readonly words: string
  /** What keeps the count lower than the queue would have it. */
  readonly obstacles: readonly string[]
  /** More follow with the next decision. */
  readonly isLimited: boolean
}

/**
 * Decides which machines a cluster gets besides those that it has. Machines on their way count until they have joined or
 * are surely gone, so nothing is asked for twice. Where machines are about to leave, they are taken back first: they are
 * there at once and cost nothing more.
 */
export function decideGrowth(sight: ClusterSight): Growth {
  const rooms = new Map(sight.clouds.map(({ name, room }) => [name, room]))
  const results = sight.services.map((service) => growService(service, sight, rooms))
  return {
    orders: results.flatMap(({ orders }) => orders),
    reasons: results.map(({ reason }) => reason),
    moves: results.flatMap(({ moves }) => moves),
    shortages: results.flatMap(({ shortage }) => (shortage.count > 0 ? [shortage] : [])),
    rooms,
    nextMs: results.some(({ isLimited }) => isLimited) ? DECIDE_AGAIN_MS : DECIDE_EVERY_MS,
  }
}

function growService(service: ScalableService, { now, clouds, queues }: ClusterSight, rooms: Map<string, number>) {
  const queue = queues.get(service.name)
  const moving = isFresh(queue, now) ? movingNow(service, clouds) : 0
  const need = needOf(service, clouds, queue, now, moving)
  // Others can do without them when nothing more is needed, nor on its way.
  const canLeave = need.count === 0 && total(service, clouds, 'coming') === 0
  const resumed = resume(service, clouds, need.count)
  const started = start(service, clouds, rooms, need.count - sumOf(resumed))
  const missing = need.count - sumOf(resumed) - sumOf(started)
  const full = missing > 0 ? obstaclesIn(service, clouds) : []
  const present = total(service, clouds, 'live') + total(service, clouds, 'coming') + need.count - missing
  const isUrgent = moving > 0 || present < Math.max(1, service.min) || (missing > 0 && queue?.hasParallelJobs === true)
  return {
    orders: [...resumed, ...started],
    moves: canLeave ? leave(service, clouds, moving) : [],
    reason: { service: service.name, need: need.words, obstacles: [...full, ...need.obstacles] },
    shortage: { service: service.name, count: missing, isUrgent },
    isLimited: need.isLimited,
  }
}

function needOf(
  service: ScalableService,
  clouds: readonly CloudSight[],
  queue: QueueSight | undefined,
  now: number,
  moving: number,
): Need {
  const { min, max, slots } = service
  const coming = total(service, clouds, 'coming')
  const present = total(service, clouds, 'live') + coming - moving
  const least = Math.max(0, min - present)
  const below = least === 0 ? '' : `; at least ${min} shall run`
  if (!isFresh(queue, now)) {
    const words = queue === undefined ? 'the queue has not been read yet' : 'the queue does not answer'
    return {
      count: least,
      words: `${words}${below}`,
      obstacles: ['no machines are started from old numbers'],
      isLimited: false,
    }
  }
  const unserved = Math.max(0, queue.waiting - queue.free)
  // Free slots that are counted in machines just gone must not keep a cluster empty.
  const first = queue.waiting > 0 && present === 0 ? 1 : 0
  // Their jobs still run, and would wait for a boot when they are queued again.
  const evicted = total(service, clouds, 'unreplaced')
  const wished = Math.max(least, first, Math.ceil(unserved / slots) - coming, evicted)
  const { ordered = 0 } = queue
  const limit = Math.max(LEAST_LIMIT, present - ordered, evicted)
  const left = Math.max(0, limit - ordered)
  const allowed = Math.max(0, max + moving - total(service, clouds, 'allowed'))
  const isLimited = Math.min(wished, allowed) > left
  return {
    count: Math.min(wished, allowed, left),
    words: `${needWords(queue, coming, isRefusing(service, clouds))}${below}${clouds.map((cloud) => evictionWords(service, cloud)).join('')}`,
    obstacles: [
      ...(wished > allowed ? [`${service.name} may have at most ${countWords(max, 'machine')}`] : []),
      ...(wished > allowed ? clouds.flatMap((cloud) => givenUpWords(service, cloud)) : []),
      ...(isLimited ? [`${limit} machines are started at a time; more follow`] : []),
    ],
    isLimited,
  }
}

function needWords({ waiting, free }: QueueSight, coming: number, isRefused: boolean): string {
  const wish = waiting === 0 ? 'no jobs wait' : `jobs wait for ${countWords(waiting, 'slot')}`
  const slots = free === 0 ? 'no slot is free' : `${countWords(free, 'slot')} ${free === 1 ? 'is' : 'are'} free`
  if (coming === 0) return `${wish}; ${slots}`
  return `${wish}; ${slots}; ${countWords(coming, 'machine')} ${coming === 1 ? 'is' : 'are'} ${isRefused ? 'wanted already' : 'on the way'}`
}

/** What a refusing cloud has not started counts as coming for a while, and may never come. */
function isRefusing(service: ScalableService, clouds: readonly CloudSight[]): boolean {
  return clouds
    .map((cloud) => hereOf(service, cloud))
    .some(({ coming, refusal }) => coming > 0 && refusal !== undefined)
}

function evictionWords(service: ScalableService, cloud: CloudSight): string {
  const { unreplaced = 0 } = hereOf(service, cloud)
  return unreplaced === 0 ? '' : `; ${cloud.name} takes back ${countWords(unreplaced, 'spot machine')}`
}

function givenUpWords(service: ScalableService, cloud: CloudSight): readonly string[] {
  const { allowed } = hereOf(service, cloud)
  if (cloud.isGivenUp !== true || allowed === 0) return []
  const machines = countWords(allowed, 'machine')
  const words = `has not answered for long, and may still have ${machines}; if it is gone for good, take it out of the cluster`
  return [`${cloud.name}: ${words}`]
}

/** Whether the numbers of a queue may start machines. */
export function isFresh(queue: QueueSight | undefined, now: number): queue is QueueSight {
  return queue !== undefined && now - queue.readAt <= QUEUE_SIGHT_LIFE_MS
}

/** Machines that may leave clouds now, as far as others can take over: a part of all at a time. */
function movingNow(service: ScalableService, clouds: readonly CloudSight[]): number {
  const left = clouds.filter(({ isLeaving }) => isLeaving === true)
  return Math.min(total(service, left, 'live'), movingBudget(service, clouds))
}

/** How many more machines of a service may move now, for whatever reason. */
export function movingBudget(service: ScalableService, clouds: readonly CloudSight[]): number {
  const atOnce = Math.max(1, Math.floor(total(service, clouds, 'live') * MOVING_PART))
  const underWay = clouds.reduce((sum, cloud) => {
    const { draining, moving = 0 } = hereOf(service, cloud)
    return sum + (cloud.isLeaving === true ? draining : moving)
  }, 0)
  return Math.max(0, atOnce - underWay)
}

function leave(service: ScalableService, clouds: readonly CloudSight[], count: number): readonly GrowthOrder[] {
  const orders: GrowthOrder[] = []
  for (const cloud of clouds.filter(({ isLeaving }) => isLeaving === true)) {
    const taken = Math.min(hereOf(service, cloud).live, count - sumOf(orders))
    if (taken > 0) orders.push({ service: service.name, cloud: cloud.name, count: taken })
  }
  return orders
}

/** Why these clouds do not take the machines that are left over. */
export function obstaclesIn(service: ScalableService, clouds: readonly CloudSight[]): readonly string[] {
  const awaited = clouds.find((cloud) => isAwaited(service.name, cloud))
  if (awaited === undefined) return clouds.map((cloud) => obstacleIn(service, cloud))
  return [`${awaited.name}: the workers were moved there, and its fixed services have to work first`]
}

function obstacleIn(service: ScalableService, cloud: CloudSight): string {
  const { refusal } = hereOf(service, cloud)
  if (refusal !== undefined) return `${cloud.name}: ${refusal}`
  if (cloud.isLeaving === true) return `${cloud.name}: its owner has moved the workers elsewhere`
  if (cloud.spare?.phase.state === 'closed') return whyClosed(cloud.name, cloud.spare)
  if (!cloud.isReady) return `${cloud.name}: its fixed services do not work yet`
  return `${cloud.name}: there is no room left`
}

function whyClosed(name: string, { phase, openAfterMs }: SpareCloud): string {
  if (phase.failures > 0) return phase.why
  return `${name}: opened when two or more machines have found no room elsewhere for ${spanWords(openAfterMs)}`
}
