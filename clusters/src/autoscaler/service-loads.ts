import type { ServiceLoad } from '@muster/protocol/wire/clusters/scaling.ts'
import type { QueueSnapshot, ScalingDecision } from './autoscaler.ts'

/** The load of each service: idle workers in one cloud, and pending job slots cluster-wide. */
export function serviceLoads(
  { queues }: Pick<ScalingDecision, 'queues'>,
  { workers }: QueueSnapshot,
  cloud: string,
): ServiceLoad[] {
  return Array.from(queues, ([service, { waiting, restricted = [] }]) => ({
    service,
    waiting: restricted.reduce((sum, jobs) => sum + jobs.waiting, waiting),
    unused: workers.filter((worker) => worker.service === service && worker.cloud === cloud && worker.usedSlots === 0)
      .length,
  }))
}
