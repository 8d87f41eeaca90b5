import { spanWords } from '@muster/protocol/format/duration.ts'
import type { GrowthOrder } from './decide-growth.ts'
import type { QueueWorker } from './decide-machines.ts'
import type { CloudSight } from './sight.ts'
import { keyOf, sinceWhen, type WorkerPlace } from './worker-place.ts'

/** What the head remembers of workers that fail every job at once, and so would eat the queue. */
export interface BlackHoleMemory {
  /** Since when workers have been there, by `SERVICE CLOUD SLOT`. */
  readonly seenSince: ReadonlyMap<string, number>
  /** With the time at which each was found. */
  readonly found: readonly (WorkerPlace & { readonly at: number })[]
}

export const NO_BLACK_HOLES: BlackHoleMemory = { seenSince: new Map(), found: [] }

/** A new worker on which so many jobs have ended, each within seconds and with an error, is one. */
const ENOUGH_JOBS = 3
/** An older one has done its work before: the jobs are to blame. */
const NEW_MS = 3_600_000
/** After so many of them, a cloud gets no more workers of the service. */
const MOST_FOUND = 5
/** Then one is tried. */
const CLOSED_MS = 1_800_000
const FORGET_MS = 6 * 3_600_000

/** Finds new ones. A worker that came after the last one and does its work clears its cloud. */
export function nextBlackHoles(memory: BlackHoleMemory, workers: readonly QueueWorker[], now: number): BlackHoleMemory {
  const seenSince = sinceWhen(workers, memory.seenSince, now)
  const sinceOf = (worker: WorkerPlace) => seenSince.get(keyOf(worker)) ?? now
  const proven = memory.found.length === 0 ? [] : workers.filter(({ ended = 0, failed = 0 }) => ended > failed)
  const known = memory.found.filter(
    (hole) =>
      now - hole.at < FORGET_MS && !proven.some((worker) => isBeside(worker, hole) && sinceOf(worker) > hole.at),
  )
  const fresh = workers.filter(
    (worker) =>
      (worker.ended ?? 0) >= ENOUGH_JOBS &&
      worker.failed === worker.ended &&
      now - sinceOf(worker) < NEW_MS &&
      !known.some((hole) => keyOf(hole) === keyOf(worker) && hole.at >= sinceOf(worker)),
  )
  const found = fresh.map(({ service, cloud, slot }) => ({ service, cloud, slot, at: now }))
  return { seenSince, found: [...known, ...found] }
}

/** Workers that are to leave, whatever waits: each job that they get is lost. */
export function blackHolesAmong<Worker extends WorkerPlace>(
  workers: readonly Worker[],
  { seenSince, found }: BlackHoleMemory,
): readonly Worker[] {
  if (found.length === 0) return []
  return workers.filter((worker) =>
    found.some((hole) => keyOf(hole) === keyOf(worker) && hole.at >= (seenSince.get(keyOf(worker)) ?? 0)),
  )
}

/** The cloud with a refusal for each service whose new workers fail there, and none of them on their way. */
export function closeBlackHoles(cloud: CloudSight, memory: BlackHoleMemory, now: number): CloudSight {
  if (memory.found.length === 0) return cloud
  const services = Array.from(cloud.services, ([service, here]) => {
    const holes = memory.found.filter((hole) => isBeside(hole, { service, cloud: cloud.name }))
    const refusal = here.refusal ?? refusalFor(holes, here.coming > 0 || hasTrial(memory, holes), now)
    // Machines on their way would fail jobs as well, and others would wait for them.
    const coming = closedForMs(holes, now) > 0 ? 0 : here.coming
    return [service, { ...here, coming, ...(refusal === undefined ? {} : { refusal }) }] as const
  })
  return { ...cloud, services: new Map(services) }
}

/** Orders for a cloud in which workers have failed are for one: it has to do its work first. */
export function limitTrials(orders: readonly GrowthOrder[], { found }: BlackHoleMemory): readonly GrowthOrder[] {
  return orders.map((order) =>
    found.filter((hole) => isBeside(hole, order)).length >= MOST_FOUND ? { ...order, count: 1 } : order,
  )
}

function refusalFor(holes: BlackHoleMemory['found'], hasOther: boolean, now: number): string | undefined {
  if (holes.length < MOST_FOUND) return undefined
  const leftMs = closedForMs(holes, now)
  if (leftMs <= 0 && !hasOther) return undefined
  const next = leftMs > 0 ? `one more is tried in ${spanWords(leftMs)}` : 'one more is being tried'
  return `all jobs failed within seconds on ${holes.length} new workers; ${next}. See what these jobs printed, and repair them, the context or the image`
}

/** Time until one more is tried; 0 or less when it may be. */
function closedForMs(holes: BlackHoleMemory['found'], now: number): number {
  return holes.length < MOST_FOUND ? 0 : lastOf(holes) + CLOSED_MS - now
}

/** Whether a worker came after the last black hole: it has not shown yet what it is. */
function hasTrial({ seenSince }: BlackHoleMemory, holes: BlackHoleMemory['found']): boolean {
  const [first] = holes
  if (first === undefined) return false
  const place = `${first.service} ${first.cloud} `
  return [...seenSince].some(([key, since]) => key.startsWith(place) && since > lastOf(holes))
}

function lastOf(holes: BlackHoleMemory['found']): number {
  return Math.max(...holes.map(({ at }) => at))
}

function isBeside(one: Omit<WorkerPlace, 'slot'>, other: Omit<WorkerPlace, 'slot'>): boolean {
  return one.service === other.service && one.cloud === other.cloud
}
