import { MAX_REASONS, type ScaleTarget } from '@muster/protocol/wire/clusters/scaling.ts'
import type { ScalableService } from '../definition/scalable-services.ts'
import { workerLimit } from '../definition/surge.ts'
import { orderCloudsFor } from './choose-clouds.ts'
import { type CloudView, serviceIn } from './scaling-view.ts'

/** The targets of one service, for the clouds whose agents are responding. */
type Targets = ReadonlyMap<CloudView, ScaleTarget>

/**
 * The last step of a decision, which keeps a service within its bounds whatever the earlier steps want.
 *
 * @param clouds - all clouds, including those that get no target
 * @param isMigrating - whether workers are waiting for their replacements
 */
export function limitTargets(
  service: ScalableService,
  clouds: readonly CloudView[],
  targets: Targets,
  isMigrating: boolean,
): Targets {
  const isEvacuating = clouds.some((cloud) => cloud.isLeaving === true && serviceIn(service, cloud).live > 0)
  const maxCount = isMigrating || isEvacuating ? workerLimit(service.max) : service.max
  return grantLimits(service, clouds, trimCounts(service, targets, maxCount))
}

/** Lowers counts that add up to too many, as they do after `max` was lowered. Launches are canceled first, and the last cloud loses first. */
function trimCounts(service: ScalableService, targets: Targets, maxCount: number): Targets {
  const trimmed = new Map(targets)
  let excess = [...targets.values()].reduce((sum, { count }) => sum + count, 0) - maxCount
  for (const keepsLive of [true, false]) {
    for (const cloud of orderCloudsFor(service, [...targets.keys()])
      .flat()
      .toReversed()) {
      const target = trimmed.get(cloud)
      if (target === undefined) continue
      const { live, drained } = serviceIn(service, cloud)
      const removed = Math.min(excess, target.count - drained - (keepsLive ? live : 0))
      if (removed <= 0) continue
      excess -= removed
      trimmed.set(cloud, withReason({ ...target, count: target.count - removed }, `"max" is ${service.max}`))
    }
  }
  return trimmed
}

/**
 * Divides `max` plus the surge among the clouds. What one cloud gives up goes to another only after its agent has
 * confirmed that, so the sum holds even if requests are lost.
 */
function grantLimits(service: ScalableService, clouds: readonly CloudView[], targets: Targets): Targets {
  const reservedIn = (cloud: CloudView) => serviceIn(service, cloud).reserved ?? 0
  const total = workerLimit(service.max)
  let free = total - clouds.reduce((sum, cloud) => sum + reservedIn(cloud), 0)
  const granted = new Map<CloudView, ScaleTarget>()
  for (const [cloud, target] of targets) {
    const { live, drained, leaving = 0 } = serviceIn(service, cloud)
    const needed = target.count + leaving
    const limit = Math.max(0, Math.min(needed, reservedIn(cloud) + free))
    free -= Math.max(0, limit - reservedIn(cloud))
    const limited = limit === target.count ? target : { ...target, limit }
    const isWaiting = limit < needed && target.count > live + drained
    const reason = `new workers wait until old ones are gone: at most ${total} may exist at once`
    granted.set(cloud, isWaiting ? withReason(limited, reason) : limited)
  }
  return granted
}

function withReason(target: ScaleTarget, reason: string): ScaleTarget {
  return { ...target, why: [...new Set([...target.why, reason])].slice(0, MAX_REASONS) }
}
