import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { decideMachines, NO_SCALING_MEMORY, type QueueReading } from '../autoscaler/decide-machines.ts'
import type { WaitingJobs } from '../autoscaler/queue-report.ts'
import type { Farm, Job } from './farm.ts'
import type { FarmClouds } from './farm-clouds.ts'

/**
 * The head of a simulated cluster.
 *
 * @returns looks at the queue once, tells the clouds what it needs, and gives the milliseconds until the next look
 */
export function createFarmScaler(definition: ClusterDefinition, clouds: FarmClouds): (farm: Farm) => number {
  let memory = NO_SCALING_MEMORY
  return (farm) => {
    const heard = clouds.hear(farm)
    const decision = decideMachines(
      { now: farm.now, startedAt: 0, definition, reading: readingOf(farm), clouds: heard },
      memory,
    )
    memory = decision.memory
    clouds.follow(farm, decision)
    return decision.nextMs
  }
}

function readingOf(farm: Farm): QueueReading {
  const joined = farm.machines.filter(({ joinsAt }) => joinsAt <= farm.now)
  return {
    readAt: farm.now,
    waiting: kindsOf(farm.waitingJobs()),
    workers: joined.map(({ service, cloud, slot, usedSlots, memoryMiB, usedMemoryMiB }) => {
      return { service: service.name, cloud, slot, slots: service.slots, usedSlots, memoryMiB, usedMemoryMiB }
    }),
    unlisted: [],
  }
}

/** Jobs as a queue reports them: those that need the same are counted together. */
export function kindsOf(jobs: readonly Job[]): readonly WaitingJobs[] {
  const kinds = new Map<string, WaitingJobs>()
  for (const { slots, memoryMiB } of jobs) {
    const key = `${slots} ${memoryMiB}`
    const kind = kinds.get(key) ?? { slots, jobs: 0, ...(memoryMiB === undefined ? {} : { memoryMiB }) }
    kind.jobs += 1
    kinds.set(key, kind)
  }
  return [...kinds.values()]
}
