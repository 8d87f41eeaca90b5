import { countWords } from '@muster/protocol/format/count.ts'
import { MAX_MOVABLE, type ScaleTarget } from '@muster/protocol/wire/scaling.ts'
import { nameMachines } from '../definition/slots.ts'
import { sumOf } from '../planning/spread-machines.ts'
import { start } from './choose-clouds.ts'
import { chooseMovers, type Movers, priceObstacles } from './choose-movers.ts'
import { type Growth, type GrowthOrder, isFresh } from './decide-growth.ts'
import type { QueueWorker } from './decide-machines.ts'
import { type CloudSight, type ClusterSight, hereOf, type ScalableService, total } from './sight.ts'

/** A worker whose work others can take over: it drains now. */
export interface Departure extends QueueWorker {
  readonly why: string
}

/** A worker that has asked to be moved, and goes on until others can take over. */
export interface WaitingMover extends QueueWorker {
  /** Whether a cloud has room for its replacement. */
  readonly hasRoom: boolean
}

/** By service, how many machines it may have above its `max` because of moves. */
export type Surges = ReadonlyMap<string, number>

/** A decision with its moves. */
export interface Moves {
  readonly growth: Growth
  readonly departures: readonly Departure[]
  readonly waiting: readonly WaitingMover[]
  readonly surges: Surges
}

/** One service, after the decision about its growth. */
interface MoveSight {
  readonly service: ScalableService
  readonly clouds: readonly CloudSight[]
  /** Of all services. */
  readonly workers: readonly QueueWorker[]
  /** Slots that jobs wait for. */
  readonly waiting: number
  /** Machines that it gets for them. */
  readonly ordered: number
}

/**
 * Moves single workers, replacement first. A worker drains once the others have free slots for the work that it has and for all that
 * waits, or once the service has `max` machines without it. Until then machines are started for it, also above `max`.
 *
 * @param growth - decided without the moves: waiting jobs have the first claim on room
 * @param before - of the last decision
 */
export function decideMoves(
  { now, services, queues, clouds }: ClusterSight,
  workers: readonly QueueWorker[],
  growth: Growth,
  before: Surges,
): Moves {
  let moves: Moves = { growth, departures: [], waiting: [], surges: before }
  for (const service of services) {
    const queue = queues.get(service.name)
    if (!isFresh(queue, now)) continue
    const movers = chooseMovers(service, clouds, workers, queue.bound?.flatMap((jobs) => jobs.clouds) ?? [])
    if (movers === undefined && service.movesForPrice !== true && !before.has(service.name)) continue
    const ordered = sumOf(growth.orders.filter((order) => order.service === service.name))
    const sight = { service, clouds, workers, waiting: queue.waiting, ordered }
    moves =
      movers === undefined ? explain(moves, service, '', priceObstacles(service, clouds)) : move(moves, sight, movers)
    moves = limitSurge(moves, sight, movers?.workers.length ?? 0)
  }
  return moves
}

/** What the waiting workers of one service in one cloud are told. */
export function requestsOf(waiting: readonly WaitingMover[]): Pick<ScaleTarget, 'requests'> {
  if (waiting.length === 0) return {}
  const numbers = (hasRoom: boolean) =>
    waiting.flatMap((one) => (one.hasRoom === hasRoom ? one.slot : [])).slice(0, MAX_MOVABLE)
  return { requests: { replacing: numbers(true), noRoom: numbers(false) } }
}

function move(moves: Moves, sight: MoveSight, movers: Movers): Moves {
  const { service, clouds } = sight
  const { workers, why, isUrgent } = movers
  if (workers.length === 0) {
    const draining = countWords(total(service, clouds, 'moving'), 'worker')
    return explain(moves, service, `waiting for the jobs of ${draining}; then more move ${why}`, [])
  }
  const free = freeSlots(sight, movers)
  const spared = workers.filter((_, index) => canDoWithout(workers.slice(0, index + 1), sight, free))
  const wanted = replacements(workers, sight, free)
  const rooms = new Map(moves.growth.rooms)
  const orders: GrowthOrder[] = []
  for (const group of movers.destinations) orders.push(...start(service, group, rooms, wanted - sumOf(orders)))
  const missing = wanted - sumOf(orders)
  const shortages = isUrgent && missing > 0 ? [{ service: service.name, count: missing, isUrgent }] : []
  const { growth, departures, waiting, surges } = moves
  const coming = total(service, clouds, 'coming') + sight.ordered + sumOf(orders)
  const staying = isUrgent && coming + missing > 0 ? workers.slice(spared.length) : []
  const hasRoom = (index: number) => coming > 0 && index < staying.length - missing
  const next = {
    growth: { ...growth, rooms, orders: [...growth.orders, ...orders], shortages: [...growth.shortages, ...shortages] },
    departures: [...departures, ...spared.map((worker) => ({ ...worker, why }))],
    waiting: [...waiting, ...staying.map((worker, index) => ({ ...worker, hasRoom: hasRoom(index) }))],
    surges,
  }
  const words = `${countWords(workers.length, 'worker')} ${workers.length === 1 ? 'is' : 'are'} to move ${why} (${nameMachines(workers)})`
  const full = `no room for ${countWords(missing, 'replacement')}; a worker stays until others can take over`
  return explain(next, service, words, missing > 0 ? [full] : [])
}

/** Of the workers that can take over. */
function freeSlots({ service, workers }: MoveSight, movers: Movers): number {
  const clouds = new Set(movers.destinations.flat().map(({ name }) => name))
  return workers
    .filter((one) => one.service === service.name && clouds.has(one.cloud) && !movers.workers.includes(one))
    .reduce((sum, { slots, usedSlots }) => sum + Math.max(0, slots - usedSlots), 0)
}

function canDoWithout(leaving: readonly QueueWorker[], { service, clouds, waiting }: MoveSight, free: number): boolean {
  const left = total(service, clouds, 'live') - leaving.length
  return (
    left + countUnusable(service, clouds) >= service.max ||
    (left >= service.min && waiting + usedSlots(leaving) <= free)
  )
}

/** Machines to start for them, besides those on their way. */
function replacements(leaving: readonly QueueWorker[], sight: MoveSight, free: number): number {
  const { service, clouds, waiting, ordered } = sight
  const forJobs = Math.ceil((waiting + usedSlots(leaving) - free) / service.slots)
  const forMin = service.min - total(service, clouds, 'live') + leaving.length
  const wished = Math.max(forJobs, forMin) - total(service, clouds, 'coming') - ordered
  const allowed = service.max + leaving.length - total(service, clouds, 'allowed') - ordered
  return Math.max(0, Math.min(wished, allowed, leaving.length))
}

/**
 * Takes back the replacements above `max` of moves that are called off. While no jobs wait, they leave as any idle worker does.
 *
 * @param moving - workers that are still to move
 */
function limitSurge(moves: Moves, { service, clouds, waiting }: MoveSight, moving: number): Moves {
  const present = total(service, clouds, 'live') + total(service, clouds, 'coming') + countUnusable(service, clouds)
  const surge = Math.max(moving, Math.min(moves.surges.get(service.name) ?? 0, present - service.max))
  const surges = new Map(moves.surges).set(service.name, surge)
  if (surge === 0) surges.delete(service.name)
  // Workers that leave a cloud on their owner's word use them up.
  const isUsed = clouds.some((cloud) => cloud.isLeaving === true && hereOf(service, cloud).live > 0)
  const surplus = waiting === 0 || isUsed ? 0 : surge - moving
  const taken: GrowthOrder[] = []
  for (const key of ['coming', 'live'] as const) {
    for (const cloud of clouds) {
      const count = Math.min(hereOf(service, cloud)[key], surplus - sumOf(taken))
      if (count > 0) taken.push({ service: service.name, cloud: cloud.name, count })
    }
  }
  return { ...moves, surges, growth: { ...moves.growth, moves: [...moves.growth.moves, ...taken] } }
}

/** Machines that count against `max` and take no jobs. */
function countUnusable(service: ScalableService, clouds: readonly CloudSight[]): number {
  const givenUp = clouds.filter(({ isGivenUp }) => isGivenUp === true)
  return total(service, clouds, 'drained') + total(service, givenUp, 'allowed')
}

function usedSlots(workers: readonly QueueWorker[]): number {
  return workers.reduce((sum, worker) => sum + worker.usedSlots, 0)
}

function explain(moves: Moves, { name }: ScalableService, words: string, obstacles: readonly string[]): Moves {
  const reasons = moves.growth.reasons.map((one) => {
    if (one.service !== name) return one
    return {
      ...one,
      need: words === '' ? one.need : `${one.need}; ${words}`,
      obstacles: [...one.obstacles, ...obstacles],
    }
  })
  return { ...moves, growth: { ...moves.growth, reasons } }
}
