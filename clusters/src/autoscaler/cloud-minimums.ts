import { countWords } from '@muster/protocol/format/count.ts'
import { sumOf } from '../planning/spread-machines.ts'
import { resume, start } from './choose-clouds.ts'
import { type Growth, type GrowthOrder, LEAST_LIMIT, obstaclesIn } from './decide-growth.ts'
import type { Shortage } from './decide-phases.ts'
import { type CloudSight, type ClusterSight, hereOf, minIn, type ScalableService, total } from './sight.ts'

/** What is done for a cloud that has fewer workers than its `min`. */
interface Filling {
  readonly service: string
  readonly orders: readonly GrowthOrder[]
  readonly shortages: readonly Shortage[]
  readonly need: string
  readonly obstacles: readonly string[]
  /** With the ordered machines on their way: waiting jobs count on them. */
  readonly cloud: CloudSight
}

/**
 * Gives each cloud the workers that its `min` asks for, whatever the queue says.
 *
 * @param grow - decides what else is started
 */
export function withCloudMinimums(sight: ClusterSight, grow: (sight: ClusterSight) => Growth): Growth {
  if (sight.clouds.every(({ minimum }) => minimum === undefined)) return grow(sight)
  const clouds = [...sight.clouds]
  const fillings: Filling[] = []
  for (const [index, cloud] of sight.clouds.entries()) {
    const service = sight.services.find(({ name }) => name === cloud.minimum?.service)
    const filling = service && fill(service, cloud, service.max - total(service, clouds, 'allowed'))
    if (filling === undefined) continue
    fillings.push(filling)
    clouds[index] = filling.cloud
  }
  const rest = grow({ ...sight, clouds })
  return {
    ...rest,
    orders: [...fillings.flatMap(({ orders }) => orders), ...rest.orders],
    shortages: [...fillings.flatMap(({ shortages }) => shortages), ...rest.shortages],
    reasons: rest.reasons.map((reason) => {
      const all = [reason, ...fillings.filter(({ service }) => service === reason.service)]
      const obstacles = [...new Set(all.flatMap((one) => one.obstacles))]
      return { ...reason, need: all.map(({ need }) => need).join('; '), obstacles }
    }),
  }
}

/** @param allowed - machines that the service may still get in the whole cluster */
function fill(service: ScalableService, cloud: CloudSight, allowed: number): Filling {
  const here = hereOf(service, cloud)
  const min = minIn(service, cloud)
  const lacking = Math.max(0, min - here.live - here.coming)
  const count = Math.max(0, Math.min(lacking, allowed, LEAST_LIMIT))
  const resumed = resume(service, [cloud], count)
  const started = start(service, [cloud], new Map([[cloud.name, cloud.room]]), count - sumOf(resumed))
  const ordered = sumOf(resumed) + sumOf(started)
  const missing = count - ordered
  const canOpen = missing > 0 && cloud.spare?.phase.state === 'closed' && here.refusal === undefined
  const after = {
    ...here,
    coming: here.coming + ordered,
    draining: here.draining - sumOf(resumed),
    allowed: here.allowed + ordered,
  }
  return {
    service: service.name,
    orders: [...resumed, ...started],
    shortages: canOpen ? [{ service: service.name, count: missing, isUrgent: true, clouds: [cloud.name] }] : [],
    need: `at least ${min} shall run in ${cloud.name}`,
    obstacles: [
      ...(missing > 0 ? obstaclesIn(service, [cloud]) : []),
      ...(lacking > Math.max(0, allowed)
        ? [`${service.name} may have at most ${countWords(service.max, 'machine')}`]
        : []),
    ],
    cloud: { ...cloud, room: cloud.room - sumOf(started), services: new Map(cloud.services).set(service.name, after) },
  }
}

/** Of workers that could leave, those without which their clouds keep their `min`: the first ones. */
export function aboveMinimums<Worker extends { readonly cloud: string }>(
  service: ScalableService,
  clouds: readonly CloudSight[],
  workers: readonly Worker[],
): readonly Worker[] {
  const kept = clouds.flatMap((cloud) => {
    const min = minIn(service, cloud)
    if (min === 0) return []
    return workers.filter((one) => one.cloud === cloud.name).slice(Math.max(0, hereOf(service, cloud).live - min))
  })
  return kept.length === 0 ? workers : workers.filter((one) => !kept.includes(one))
}
