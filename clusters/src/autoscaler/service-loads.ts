import type { ServiceLoad } from '@muster/protocol/wire/scaling.ts'
import type { QueueReading, ScalingDecision } from './decide-machines.ts'

/** How busy the workers of one cloud are, and what waits in the whole cluster. */
export function serviceLoads(
  { queues }: Pick<ScalingDecision, 'queues'>,
  { workers }: QueueReading,
  cloud: string,
): ServiceLoad[] {
  return Array.from(queues, ([service, { waiting, bound = [] }]) => ({
    service,
    waiting: bound.reduce((sum, jobs) => sum + jobs.waiting, waiting),
    unused: workers.filter((one) => one.service === service && one.cloud === cloud && one.usedSlots === 0).length,
  }))
}
