import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import {
  type Allowance,
  type CloudPhase,
  MAX_REASONS,
  type ScaleAnswer,
  type ScaleTarget,
} from '@muster/protocol/wire/scaling.ts'
import { sumOf } from '../planning/spread-machines.ts'
import { asksForMore, assignJobs } from './assign-jobs.ts'
import {
  type BlackHoleMemory,
  blackHolesAmong,
  closeBlackHoles,
  limitTrials,
  NO_BLACK_HOLES,
  nextBlackHoles,
} from './black-holes.ts'
import { aboveMinimums, withCloudMinimums } from './cloud-minimums.ts'
import { type Ceilings, nextCeilings, withRoom } from './cloud-room.ts'
import { canBeTold, cloudSight, withFormerClouds } from './cloud-sight.ts'
import { decideBoundGrowth } from './decide-bound-growth.ts'
import { DECIDE_AGAIN_MS, type Growth, type GrowthOrder } from './decide-growth.ts'
import { decideLeaving } from './decide-leaving.ts'
import { type Departure, decideMoves, requestsOf, type Surges, type WaitingMover } from './decide-moves.ts'
import { decidePhases, NO_PHASE_MEMORY, type PhaseMemory } from './decide-phases.ts'
import type { WaitingJobs } from './queue-report.ts'
import { queueSight } from './queue-sight.ts'
import { scalableServices } from './scalable-services.ts'
import type { CloudSight, QueueSight, ScalableService } from './sight.ts'
import { unfitWords } from './unfit-jobs.ts'
import { keyOf, sinceWhen, type WorkerPlace } from './worker-place.ts'
import { nextSeenShapes, type SeenShapes, workerShapes } from './worker-shapes.ts'

/** A machine that takes jobs of the queue. */
export interface QueueWorker extends WorkerPlace {
  readonly slots: number
  readonly usedSlots: number
  /** What it has for jobs; undefined when the queue does not tell. */
  readonly memoryMiB?: number | undefined
  readonly usedMemoryMiB?: number | undefined
  readonly features?: readonly string[] | undefined
  /** Jobs that have ended there lately, and those of them that failed within seconds; undefined when the queue does not tell. */
  readonly ended?: number | undefined
  readonly failed?: number | undefined
}

/** One look at the queue: jobs that more machines would help, and the machines that it knows. */
export interface QueueReading {
  /** Epoch milliseconds. */
  readonly readAt: number
  readonly waiting: readonly WaitingJobs[]
  /** Jobs that no machine of the cluster can run, by the word of the queue. */
  readonly unfit?: number | undefined
  readonly workers: readonly QueueWorker[]
  /** Members that the queue does not know: they begin to take jobs, or never will. */
  readonly unlisted: readonly WorkerPlace[]
}

/** What the agent of a cloud has answered last. */
export interface HeardCloud {
  readonly at: number
  readonly answer: ScaleAnswer
  /** What the head has told the agent since, which may have heard it or not. */
  readonly told?: readonly ScaleTarget[] | undefined
}

/** What the head remembers between two decisions. It begins anew with each start: then machines stay a little longer. */
export interface ScalingMemory {
  /** Since when machines have had no work, by `SERVICE CLOUD SLOT`. */
  readonly idleSince: ReadonlyMap<string, number>
  /** The same, since when the queue has not known them. */
  readonly unlistedSince: ReadonlyMap<string, number>
  /** Machines that were let go within the last minute. */
  readonly left: readonly { readonly service: string; readonly at: number }[]
  readonly phases: PhaseMemory
  readonly blackHoles: BlackHoleMemory
  readonly surges: Surges
  readonly shapes: SeenShapes
  readonly ceilings: Ceilings
}

export const NO_SCALING_MEMORY: ScalingMemory = {
  idleSince: new Map(),
  unlistedSince: new Map(),
  left: [],
  phases: NO_PHASE_MEMORY,
  blackHoles: NO_BLACK_HOLES,
  surges: new Map(),
  shapes: new Map(),
  ceilings: new Map(),
}

/** All that the head knows. */
export interface HeadSight {
  readonly now: number
  /** When this head began to ask. */
  readonly startedAt: number
  readonly definition: ClusterDefinition
  /** Undefined while the queue does not answer. */
  readonly reading: QueueReading | undefined
  /** By name of the cloud; one that was never heard is left out. */
  readonly clouds: ReadonlyMap<string, HeardCloud>
}

/** What the head tells the agents. */
export interface ScalingDecision {
  /** By name of the cloud, for those whose agents answer. */
  readonly targets: ReadonlyMap<string, readonly ScaleTarget[]>
  /** The same, for those that are not always used. */
  readonly phases: ReadonlyMap<string, CloudPhase>
  /** Of all clouds, once the agents have followed. */
  readonly allowances: readonly Allowance[]
  /** What waits, by name of the service; empty while the queue does not answer. */
  readonly queues: ReadonlyMap<string, QueueSight>
  readonly memory: ScalingMemory
  readonly nextMs: number
  /**
   * For so long the clouds need to be neither asked nor told anything, unless a look at the queue changes the decision; 0 when
   * workers leave.
   */
  readonly quietMs: number
}

const MINUTE_MS = 60_000
/** People who move a cluster see something happen within this time: the head hears of their wish from the agents. */
const QUIET_MS = 30_000
/** A machine that the queue has not known for so long is of no use to it. */
const USELESS_MS = 600_000
const MAX_WORDS = 300

/**
 * Decides how many machines of each scalable service there shall be in each cloud. Waiting jobs bring machines; machines
 * that have had no work for long enough go.
 */
export function decideMachines(heardSight: HeadSight, memory: ScalingMemory): ScalingDecision {
  const sight = withFormerClouds(heardSight)
  const { now, definition, reading } = sight
  const services = scalableServices(definition.services)
  const { workers = [], unlisted = [] } = reading ?? {}
  const unlistedSince = sinceWhen(unlisted, memory.unlistedSince, now)
  const useless = unlisted.filter((place) => now - (unlistedSince.get(keyOf(place)) ?? now) >= USELESS_MS)
  const blackHoles = reading === undefined ? memory.blackHoles : nextBlackHoles(memory.blackHoles, workers, now)
  const clouds = definition.clouds
    .flatMap((cloud) => cloudSight(cloud, sight, useless))
    .map((cloud) => closeBlackHoles(cloud, blackHoles, now))
  const shapes = reading === undefined ? memory.shapes : nextSeenShapes(memory.shapes, workers, sight)
  const ceilings = nextCeilings(memory.ceilings, sight)
  const { queues, notes } = demandOf(sight, services, shapes, ceilings)
  const seen = { now, services, queues, clouds }
  const moves = decideMoves(seen, workers, withCloudMinimums(seen, decideBoundGrowth), memory.surges)
  const { departures, waiting, surges } = moves
  const growth = { ...moves.growth, orders: limitTrials(moves.growth.orders, blackHoles) }
  const unused = workers.filter(({ usedSlots }) => usedSlots === 0)
  const idleSince = sinceWhen(unused, memory.idleSince, now)
  const left = memory.left.filter(({ at }) => now - at < MINUTE_MS)
  // Workers that move have counted on the free slots of the others.
  const needed = new Set([...growth.orders, ...departures].map(({ service }) => service))
  const idle = services.flatMap((one) =>
    needed.has(one.name) ? [] : idleWorkers(one, { workers: unused, clouds, idleSince, left, now }),
  )
  const leaving = [...new Set([...blackHolesAmong(workers, blackHoles), ...idle])]
  const heard = clouds.filter(({ name }) => canBeTold(sight.clouds.get(name), now))
  const going = { leaving, useless, departures, waiting, notes }
  const targets = new Map(
    heard.map((cloud) => [cloud.name, services.map((one) => targetOf(one, cloud, growth, going))]),
  )
  const growing = new Set(growth.orders.map(({ cloud }) => cloud))
  const opened = decidePhases({ now, clouds: heard, shortages: growth.shortages, growing }, memory.phases)
  const untilIdleMs = Math.min(...services.flatMap((service) => untilIdle(service, unused, idleSince, now)))
  const untilDueMs = Math.min(untilIdleMs, opened.untilOpenMs, heard.some(hasRefused) ? DECIDE_AGAIN_MS : Infinity)
  const quietMs = Math.min(untilDueMs, isQuiet(reading, clouds) ? QUIET_MS : growth.nextMs)
  const leftNow = [...left, ...idle.map(({ service }) => ({ service, at: now }))]
  return {
    targets,
    phases: opened.phases,
    allowances: allowancesAfter(clouds, targets),
    queues,
    memory: { idleSince, unlistedSince, left: leftNow, phases: opened.memory, blackHoles, surges, shapes, ceilings },
    nextMs: Math.min(growth.nextMs, untilDueMs),
    quietMs: leaving.length + departures.length > 0 ? 0 : quietMs,
  }
}

/** Whether machines that a cloud has refused still count against `max`: this decision gives them up, and the next can use them. */
function hasRefused({ services }: CloudSight): boolean {
  return services
    .values()
    .some(({ refusal, allowed, live, coming, drained }) => refusal !== undefined && allowed > live + coming + drained)
}

/** Whether no jobs wait, and no cloud may soon have something to tell. */
function isQuiet(reading: QueueReading | undefined, clouds: readonly CloudSight[]): boolean {
  return reading?.waiting.every(({ jobs }) => jobs === 0) === true && !clouds.some(isChanging)
}

function isChanging({ isGivenUp, isLeaving, spare, services }: CloudSight): boolean {
  const isAnyMoving = [...services.values()].some(({ coming, draining }) => coming + draining > 0)
  return isAnyMoving || isGivenUp === true || isLeaving === true || spare?.phase.state === 'opening'
}

/** Times until workers of a service have been without work for long enough; those who have been are left out. */
function untilIdle(
  { name, idleMs }: ScalableService,
  workers: readonly QueueWorker[],
  idleSince: ScalingMemory['idleSince'],
  now: number,
): readonly number[] {
  return workers.flatMap((worker) => {
    const since = worker.service === name ? idleSince.get(keyOf(worker)) : undefined
    return since !== undefined && now - since < idleMs ? [since + idleMs - now] : []
  })
}

/** Workers of a service that have had nothing to do for long enough, as many of them as may leave now. */
function idleWorkers(
  service: ScalableService,
  {
    workers,
    clouds,
    idleSince,
    left,
    now,
  }: Pick<ScalingMemory, 'idleSince' | 'left'> & {
    readonly workers: readonly QueueWorker[]
    readonly clouds: readonly CloudSight[]
    readonly now: number
  },
): readonly QueueWorker[] {
  const { name, min, idleMs } = service
  const givenUp = new Set(clouds.filter(({ isLeaving }) => isLeaving === true).map((cloud) => cloud.name))
  const due = workers.filter((worker) => {
    const since = worker.service === name ? idleSince.get(keyOf(worker)) : undefined
    return since !== undefined && (now - since >= idleMs || givenUp.has(worker.cloud))
  })
  const idle = aboveMinimums(service, clouds, due)
  const live = clouds.reduce((sum, cloud) => sum + (cloud.services.get(name)?.live ?? 0), 0)
  const leftLately = left.filter((one) => one.service === name).length
  return idle.slice(0, decideLeaving({ live, min, idle: idle.length, leftLately }))
}

function targetOf(
  { name: service }: ScalableService,
  cloud: CloudSight,
  { orders, moves, reasons }: Growth,
  {
    leaving,
    useless,
    departures,
    waiting,
    notes,
  }: Record<'leaving' | 'useless', readonly WorkerPlace[]> & {
    readonly departures: readonly Departure[]
    readonly waiting: readonly WaitingMover[]
    readonly notes: readonly string[]
  },
): ScaleTarget {
  const { live = 0, coming = 0, drained = 0 } = cloud.services.get(service) ?? {}
  const isOwn = (order: GrowthOrder) => order.service === service && order.cloud === cloud.name
  const isHere = (place: WorkerPlace) => place.service === service && place.cloud === cloud.name
  // Useless machines are not counted as live: who goes for them is decided already.
  const moved = departures.filter(isHere)
  const [idle, lost] = [
    [...leaving.filter((place) => isHere(place) && !moved.some(({ slot }) => slot === place.slot)), ...moved],
    useless.filter(isHere),
  ]
  const words = lost.length === 0 ? [] : [`${cloud.name}: ended, as the queue does not know them: ${lost.length}`]
  const { need = '', obstacles = [] } = reasons.find((one) => one.service === service) ?? {}
  return {
    service,
    count: Math.max(
      0,
      live + coming + drained + sumOf(orders.filter(isOwn)) - Math.max(idle.length, sumOf(moves.filter(isOwn))),
    ),
    idle: [...idle, ...lost].map(({ slot }) => slot),
    ...(moved[0] && { moves: { slots: moved.map(({ slot }) => slot), why: moved[0].why.slice(0, MAX_WORDS) } }),
    ...requestsOf(waiting.filter(isHere)),
    why: [need, ...words, ...notes, ...obstacles].slice(0, MAX_REASONS).map((text) => text.slice(0, MAX_WORDS)),
  }
}

function allowancesAfter(
  clouds: readonly CloudSight[],
  targets: ReadonlyMap<string, readonly ScaleTarget[]>,
): readonly Allowance[] {
  return clouds.flatMap(({ name: cloud, services }) =>
    Array.from(services, ([service, { allowed }]) => {
      const target = targets.get(cloud)?.find((one) => one.service === service)
      return { service, cloud, count: Math.max(allowed, target?.count ?? 0) }
    }).filter(({ count }) => count > 0),
  )
}

/** What waits for each service, and what people are told of the jobs that none of them can run. */
function demandOf(sight: HeadSight, services: readonly ScalableService[], seen: SeenShapes, ceilings: Ceilings) {
  const { reading } = sight
  if (reading === undefined) return { queues: new Map<string, QueueSight>(), notes: [] }
  const shapes = reading.waiting.some(asksForMore) ? withRoom(workerShapes(sight, seen), sight, ceilings) : []
  const { assigned, unfit } = assignJobs(reading.waiting, services, shapes)
  return {
    queues: new Map(services.map(({ name }) => [name, queueSight(name, assigned, reading)])),
    notes: unfitWords(unfit, reading.unfit ?? 0, services, shapes),
  }
}
