import { countWords } from '@muster/protocol/format/count.ts'
import { sumOf } from '../planning/spread-machines.ts'
import { resume, start } from './choose-clouds.ts'
import {
  DECIDE_AGAIN_MS,
  decideGrowth,
  type Growth,
  type GrowthOrder,
  type GrowthReason,
  isFresh,
  LEAST_LIMIT,
  obstaclesIn,
} from './decide-growth.ts'
import type { Shortage } from './decide-phases.ts'
import { type BoundJobs, type CloudSight, type ClusterSight, hereOf, type ScalableService, total } from './sight.ts'

/** What comes of the jobs of one service that are bound to the same clouds. */
interface BoundGrowth extends GrowthReason {
  readonly orders: readonly GrowthOrder[]
  readonly shortages: readonly Shortage[]
  readonly isLimited: boolean
  /** All clouds, as the jobs after these find them. */
  readonly clouds: readonly CloudSight[]
}

/**
 * Decides growth for jobs that only some clouds can run, and then for all others. Machines for such jobs come in their clouds or
 * not at all: elsewhere they would stand idle beside them, leave, and be started again.
 */
export function decideBoundGrowth(sight: ClusterSight): Growth {
  if (!sight.queues.values().some(({ bound = [] }) => bound.length > 0)) return decideGrowth(sight)
  const queues = new Map(sight.queues)
  const results: BoundGrowth[] = []
  let { clouds } = sight
  for (const service of sight.services) {
    const queue = queues.get(service.name)
    if (!isFresh(queue, sight.now)) continue
    const limit = Math.max(LEAST_LIMIT, total(service, clouds, 'live') + total(service, clouds, 'coming'))
    let ordered = 0
    for (const jobs of queue.bound ?? []) {
      const result = growFor(jobs, service, clouds, limit - ordered)
      const urgent = queue.hasParallelJobs === true ? { isUrgent: true } : {}
      results.push({ ...result, shortages: result.shortages.map((shortage) => ({ ...shortage, ...urgent })) })
      clouds = result.clouds
      ordered += sumOf(result.orders)
    }
    queues.set(service.name, { ...queue, ordered })
  }
  const rest = decideGrowth({ ...sight, queues, clouds })
  return {
    ...rest,
    orders: [...results.flatMap(({ orders }) => orders), ...rest.orders],
    reasons: rest.reasons.map((reason) => joinReasons(results, reason, queues.get(reason.service)?.waiting !== 0)),
    shortages: [...results.flatMap(({ shortages }) => shortages), ...rest.shortages],
    nextMs: results.some(({ isLimited }) => isLimited) ? DECIDE_AGAIN_MS : rest.nextMs,
  }
}

function growFor(jobs: BoundJobs, service: ScalableService, all: readonly CloudSight[], limit: number): BoundGrowth {
  const clouds = all.filter(({ name }) => jobs.clouds.includes(name))
  const needed = Math.ceil((jobs.waiting - jobs.free) / service.slots)
  const awaited: GrowthOrder[] = []
  for (const cloud of clouds) {
    const count = Math.min(hereOf(service, cloud).coming, needed - sumOf(awaited))
    awaited.push({ service: service.name, cloud: cloud.name, count })
  }
  const wished = needed - sumOf(awaited)
  const allowed = Math.max(0, service.max - total(service, all, 'allowed'))
  const count = Math.min(wished, allowed, limit)
  const rooms = new Map(clouds.map(({ name, room }) => [name, room]))
  const resumed = resume(service, clouds, count)
  const started = start(service, clouds, rooms, count - sumOf(resumed))
  const missing = count - sumOf(resumed) - sumOf(started)
  const canOpen = missing > 0 && clouds.some(({ spare }) => spare?.phase.state === 'closed')
  const isUrgent = total(service, clouds, 'live') + total(service, clouds, 'coming') + count === missing
  return {
    service: service.name,
    need: `jobs that run in ${jobs.clouds.join(' or ')} only wait for ${countWords(jobs.waiting, 'slot')}`,
    obstacles: [
      ...(missing > 0 ? obstaclesIn(service, clouds) : []),
      ...(wished > allowed ? [`${service.name} may have at most ${countWords(service.max, 'machine')}`] : []),
    ],
    orders: [...resumed, ...started],
    shortages: canOpen ? [{ service: service.name, count: missing, isUrgent, clouds: jobs.clouds }] : [],
    isLimited: Math.min(wished, allowed) > limit,
    clouds: all.map((cloud) => withTaken(cloud, service, { awaited, resumed, started })),
  }
}

/** A cloud in which machines are spoken for: to other jobs they are like those that are busy. */
function withTaken(
  cloud: CloudSight,
  service: ScalableService,
  taken: Record<'awaited' | 'resumed' | 'started', readonly GrowthOrder[]>,
): CloudSight {
  const countOf = (orders: readonly GrowthOrder[]) => sumOf(orders.filter((order) => order.cloud === cloud.name))
  const [awaited, resumed, started] = [countOf(taken.awaited), countOf(taken.resumed), countOf(taken.started)]
  if (awaited + resumed + started === 0) return cloud
  const here = hereOf(service, cloud)
  const after = {
    ...here,
    live: here.live + awaited + resumed + started,
    coming: here.coming - awaited,
    draining: here.draining - resumed,
    allowed: here.allowed + resumed + started,
  }
  return { ...cloud, room: cloud.room - started, services: new Map(cloud.services).set(service.name, after) }
}

function joinReasons(results: readonly GrowthReason[], rest: GrowthReason, doOthersWait: boolean): GrowthReason {
  const own = results.filter(({ service }) => service === rest.service)
  if (own.length === 0) return rest
  return {
    service: rest.service,
    need: [...own.map(({ need }) => need), ...(doOthersWait ? [`other ${rest.need}`] : [])].join('; '),
    obstacles: [...new Set([...own, rest].flatMap(({ obstacles }) => obstacles))],
  }
}
