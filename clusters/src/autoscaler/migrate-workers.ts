import { formatCount } from '@muster/protocol/format/count.ts'
import { MAX_MOVABLE, type ScaleTarget } from '@muster/protocol/wire/clusters/scaling.ts'
import { type ScalableService } from '../definition/scalable-services.ts'
import { nameMachines } from '../definition/slots.ts'
import { sumOf } from '../planning/spread-machines.ts'
import type { QueueWorker } from './autoscaler.ts'
import { requestLaunches } from './choose-clouds.ts'
import { chooseMigrations, type Migrations, priceObstacles } from './choose-migrations.ts'
import { isFresh, type ScaleUp, type ScalingRequest } from './scale-up.ts'
import { type CloudView, countAcross, type ScalingView, serviceIn } from './scaling-view.ts'

/** A migrating worker whose load the other workers can absorb, so it starts draining now. */
export interface DrainingMigration extends QueueWorker {
  readonly why: string
}

/** A worker that requested a migration and keeps working until others can absorb its load. */
export interface PendingMigration extends QueueWorker {
  /** Whether some cloud has capacity for its replacement. */
  readonly hasCapacity: boolean
}

/** How many machines each service may have above its `max` because of migrations, by service name. */
export type Surges = ReadonlyMap<string, number>

/** A scale-up decision together with its migrations. */
export interface MigrationDecision {
  readonly scaleUp: ScaleUp
  readonly departures: readonly DrainingMigration[]
  readonly waiting: readonly PendingMigration[]
  readonly surges: Surges
}

/** Input for the migrations of one service, after its scale-up has been decided. */
interface MigrationInput {
  readonly service: ScalableService
  readonly clouds: readonly CloudView[]
  /** Workers of all services. */
  readonly workers: readonly QueueWorker[]
  /** Job slots that pending jobs require. */
  readonly waiting: number
  /** Machines already requested for those jobs. */
  readonly requested: number
}

/**
 * Migrates individual workers, launching the replacement first. A worker starts draining once the other workers have
 * free job slots for its jobs and all pending ones, or once the service has `max` machines without it. Until then,
 * replacements are launched, even above `max`.
 *
 * @param scaleUp - the scale-up without migrations; pending jobs get capacity first
 * @param before - the surges of the previous decision
 */
export function decideMigrations(
  { now, services, queues, clouds }: ScalingView,
  workers: readonly QueueWorker[],
  scaleUp: ScaleUp,
  before: Surges,
): MigrationDecision {
  let moves: MigrationDecision = { scaleUp, departures: [], waiting: [], surges: before }
  for (const service of services) {
    const queue = queues.get(service.name)
    if (!isFresh(queue, now)) continue
    const migrations = chooseMigrations(
      service,
      clouds,
      workers,
      queue.restricted?.flatMap((jobs) => jobs.clouds) ?? [],
    )
    if (migrations === undefined && service.movesForPrice !== true && !before.has(service.name)) continue
    const requested = sumOf(scaleUp.requests.filter((request) => request.service === service.name))
    const input = { service, clouds, workers, waiting: queue.waiting, requested }
    moves =
      migrations === undefined
        ? addReason(moves, service, '', priceObstacles(service, clouds))
        : applyMigrations(moves, input, migrations)
    moves = limitSurge(moves, input, migrations?.workers.length ?? 0)
  }
  return moves
}

/** The status to report to the workers of one service and cloud that are waiting to migrate. */
export function migrationStatus(waiting: readonly PendingMigration[]): Pick<ScaleTarget, 'requests'> {
  if (waiting.length === 0) return {}
  const numbers = (hasCapacity: boolean) =>
    waiting.flatMap((one) => (one.hasCapacity === hasCapacity ? one.slot : [])).slice(0, MAX_MOVABLE)
  return { requests: { replacing: numbers(true), noCapacity: numbers(false) } }
}

function applyMigrations(moves: MigrationDecision, input: MigrationInput, migrations: Migrations): MigrationDecision {
  const { service, clouds } = input
  const { workers, why, isUrgent } = migrations
  if (workers.length === 0) {
    const draining = formatCount(countAcross(service, clouds, 'moving'), 'worker')
    return addReason(moves, service, `waiting for ${draining} to drain before more move ${why}`, [])
  }
  const free = freeSlots(input, migrations)
  const drainable = workers.filter((_, index) => canDrain(workers.slice(0, index + 1), input, free))
  const desired = replacements(workers, input, free)
  const capacities = new Map(moves.scaleUp.capacities)
  const requests: ScalingRequest[] = []
  for (const group of migrations.destinations)
    requests.push(...requestLaunches(service, group, capacities, desired - sumOf(requests)))
  const missing = desired - sumOf(requests)
  const shortages = isUrgent && missing > 0 ? [{ service: service.name, count: missing, isUrgent }] : []
  const { scaleUp, departures, waiting, surges } = moves
  const provisioning = countAcross(service, clouds, 'provisioning') + input.requested + sumOf(requests)
  const staying = isUrgent && provisioning + missing > 0 ? workers.slice(drainable.length) : []
  const hasCapacity = (index: number) => provisioning > 0 && index < staying.length - missing
  const next = {
    scaleUp: {
      ...scaleUp,
      capacities,
      requests: [...scaleUp.requests, ...requests],
      shortages: [...scaleUp.shortages, ...shortages],
    },
    departures: [...departures, ...drainable.map((worker) => ({ ...worker, why }))],
    waiting: [...waiting, ...staying.map((worker, index) => ({ ...worker, hasCapacity: hasCapacity(index) }))],
    surges,
  }
  const message = `${formatCount(workers.length, 'worker')} ${workers.length === 1 ? 'is' : 'are'} moving ${why} (${nameMachines(workers)})`
  const full = `no capacity for ${formatCount(missing, 'replacement')}; a worker keeps running until others can take over`
  return addReason(next, service, message, missing > 0 ? [full] : [])
}

/** Free job slots on the workers that can absorb the migrating load. */
function freeSlots({ service, workers }: MigrationInput, migrations: Migrations): number {
  const clouds = new Set(migrations.destinations.flat().map(({ name }) => name))
  return workers
    .filter((one) => one.service === service.name && clouds.has(one.cloud) && !migrations.workers.includes(one))
    .reduce((sum, { slots, usedSlots }) => sum + Math.max(0, slots - usedSlots), 0)
}

function canDrain(
  leaving: readonly QueueWorker[],
  { service, clouds, waiting }: MigrationInput,
  free: number,
): boolean {
  const left = countAcross(service, clouds, 'live') - leaving.length
  return (
    left + countUnusable(service, clouds) >= service.max ||
    (left >= service.min && waiting + usedSlots(leaving) <= free)
  )
}

/** How many replacements to launch, in addition to the machines already provisioning. */
function replacements(leaving: readonly QueueWorker[], input: MigrationInput, free: number): number {
  const { service, clouds, waiting, requested } = input
  const forJobs = Math.ceil((waiting + usedSlots(leaving) - free) / service.slots)
  const forMin = service.min - countAcross(service, clouds, 'live') + leaving.length
  const desired = Math.max(forJobs, forMin) - countAcross(service, clouds, 'provisioning') - requested
  const allowed = service.max + leaving.length - countAcross(service, clouds, 'allowed') - requested
  return Math.max(0, Math.min(desired, allowed, leaving.length))
}

/**
 * Removes surge machines above `max` whose migration was canceled. While no jobs are pending, the normal idle timeout
 * removes them instead.
 *
 * @param moving - number of workers that still have to migrate
 */
function limitSurge(
  moves: MigrationDecision,
  { service, clouds, waiting }: MigrationInput,
  moving: number,
): MigrationDecision {
  const present =
    countAcross(service, clouds, 'live') + countAcross(service, clouds, 'provisioning') + countUnusable(service, clouds)
  const surge = Math.max(moving, Math.min(moves.surges.get(service.name) ?? 0, present - service.max))
  const surges = new Map(moves.surges).set(service.name, surge)
  if (surge === 0) surges.delete(service.name)
  // While a cloud is being evacuated, the surplus machines serve as replacements.
  const isUsed = clouds.some((cloud) => cloud.isLeaving === true && serviceIn(service, cloud).live > 0)
  const surplus = waiting === 0 || isUsed ? 0 : surge - moving
  const taken: ScalingRequest[] = []
  for (const key of ['provisioning', 'live'] as const) {
    for (const cloud of clouds) {
      const count = Math.min(serviceIn(service, cloud)[key], surplus - sumOf(taken))
      if (count > 0) taken.push({ service: service.name, cloud: cloud.name, count })
    }
  }
  return { ...moves, surges, scaleUp: { ...moves.scaleUp, moves: [...moves.scaleUp.moves, ...taken] } }
}

/** Machines that count against `max` but accept no jobs. */
function countUnusable(service: ScalableService, clouds: readonly CloudView[]): number {
  const lost = clouds.filter(({ isLost }) => isLost === true)
  return countAcross(service, clouds, 'drained') + countAcross(service, lost, 'allowed')
}

function usedSlots(workers: readonly QueueWorker[]): number {
  return workers.reduce((sum, worker) => sum + worker.usedSlots, 0)
}

function addReason(
  moves: MigrationDecision,
  { name }: ScalableService,
  message: string,
  obstacles: readonly string[],
): MigrationDecision {
  const reasons = moves.scaleUp.reasons.map((one) => {
    if (one.service !== name) return one
    return {
      ...one,
      need: message === '' ? one.need : `${one.need}; ${message}`,
      obstacles: [...one.obstacles, ...obstacles],
    }
  })
  return { ...moves, scaleUp: { ...moves.scaleUp, reasons } }
}
