import { formatCount } from '@muster/protocol/format/count.ts'
import { type ScalableService } from '../definition/scalable-services.ts'
import { sumOf } from '../planning/spread-machines.ts'
import { resume, start } from './choose-clouds.ts'
import type { Shortage } from './overflow-clouds.ts'
import { MIN_BATCH_LIMIT, obstaclesIn, type ScaleUp, type ScalingRequest } from './scale-up.ts'
import { type CloudView, minIn, type ScalingView, serviceIn, total } from './scaling-view.ts'

/** The scale-up for one cloud that has fewer workers than its `min`. */
interface MinimumScaleUp {
  readonly service: string
  readonly requests: readonly ScalingRequest[]
  readonly shortages: readonly Shortage[]
  readonly need: string
  readonly obstacles: readonly string[]
  /**
   * The cloud with the requested machines counted as provisioning, so that they are not requested again for pending
   * jobs.
   */
  readonly cloud: CloudView
}

/** Scales each cloud up to its `min`, regardless of the queue. @param grow - decides the rest of the scale-up */
export function withCloudMinimums(view: ScalingView, grow: (view: ScalingView) => ScaleUp): ScaleUp {
  if (view.clouds.every(({ minimum }) => minimum === undefined)) return grow(view)
  const clouds = [...view.clouds]
  const fillings: MinimumScaleUp[] = []
  for (const [index, cloud] of view.clouds.entries()) {
    const service = view.services.find(({ name }) => name === cloud.minimum?.service)
    const filling = service && fill(service, cloud, service.max - total(service, clouds, 'allowed'))
    if (filling === undefined) continue
    fillings.push(filling)
    clouds[index] = filling.cloud
  }
  const rest = grow({ ...view, clouds })
  return {
    ...rest,
    requests: [...fillings.flatMap(({ requests }) => requests), ...rest.requests],
    shortages: [...fillings.flatMap(({ shortages }) => shortages), ...rest.shortages],
    reasons: rest.reasons.map((reason) => {
      const all = [reason, ...fillings.filter(({ service }) => service === reason.service)]
      const obstacles = [...new Set(all.flatMap((one) => one.obstacles))]
      return { ...reason, need: all.map(({ need }) => need).join('; '), obstacles }
    }),
  }
}

/** Scales one cloud up to its `min`. @param allowed - how many more machines the service may have cluster-wide */
function fill(service: ScalableService, cloud: CloudView, allowed: number): MinimumScaleUp {
  const here = serviceIn(service, cloud)
  const min = minIn(service, cloud)
  const lacking = Math.max(0, min - here.live - here.provisioning)
  const count = Math.max(0, Math.min(lacking, allowed, MIN_BATCH_LIMIT))
  const resumed = resume(service, [cloud], count)
  const started = start(service, [cloud], new Map([[cloud.name, cloud.quota]]), count - sumOf(resumed))
  const requested = sumOf(resumed) + sumOf(started)
  const missing = count - requested
  const canOpen = missing > 0 && cloud.overflow?.phase.state === 'closed' && here.refusal === undefined
  const after = {
    ...here,
    provisioning: here.provisioning + requested,
    draining: here.draining - sumOf(resumed),
    allowed: here.allowed + requested,
  }
  return {
    service: service.name,
    requests: [...resumed, ...started],
    shortages: canOpen ? [{ service: service.name, count: missing, isUrgent: true, clouds: [cloud.name] }] : [],
    need: `min is ${min} in ${cloud.name}`,
    obstacles: [
      ...(missing > 0 ? obstaclesIn(service, [cloud]) : []),
      ...(lacking > Math.max(0, allowed)
        ? [`${service.name} is limited to ${formatCount(service.max, 'machine')}`]
        : []),
    ],
    cloud: {
      ...cloud,
      quota: cloud.quota - sumOf(started),
      services: new Map(cloud.services).set(service.name, after),
    },
  }
}

/** Filters removal candidates so that every cloud keeps its `min`. Earlier candidates are removed first. */
export function aboveMinimums<Worker extends { readonly cloud: string }>(
  service: ScalableService,
  clouds: readonly CloudView[],
  workers: readonly Worker[],
): readonly Worker[] {
  const kept = clouds.flatMap((cloud) => {
    const min = minIn(service, cloud)
    if (min === 0) return []
    return workers.filter((one) => one.cloud === cloud.name).slice(Math.max(0, serviceIn(service, cloud).live - min))
  })
  return kept.length === 0 ? workers : workers.filter((one) => !kept.includes(one))
}
