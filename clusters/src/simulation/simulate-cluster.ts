import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { assignJobs } from '../autoscaler/assign-jobs.ts'
import { scalableServices, serviceForJob } from '../autoscaler/scalable-services.ts'
import type { ScalableService } from '../autoscaler/sight.ts'
import { type WorkerShape, workerShapes } from '../autoscaler/worker-shapes.ts'
import { createFarm, type Farm, type FarmOptions, type FarmResult, type Job } from './farm.ts'
import { createFarmClouds, type FarmCloudsOptions, type PhaseChange } from './farm-clouds.ts'
import { createFarmScaler, kindsOf } from './farm-scaler.ts'

/** What a cluster has at one moment. */
export interface FarmSample {
  /** Milliseconds since the first job. */
  readonly at: number
  readonly waitingSlots: number
  /** Machines by state: on their way, at work, without work. */
  readonly coming: number
  readonly busy: number
  readonly idle: number
}

/** How a cluster would have done. */
export interface ClusterSimulation extends FarmResult {
  /** Jobs that no machine of the cluster can run. */
  readonly tooLarge: number
  /** Jobs that had not begun a week after the last one came and the longest one could have ended. */
  readonly unserved: number
  /** One for each decision, oldest first. */
  readonly samples: readonly FarmSample[]
  /** Clouds that were opened and closed. */
  readonly phases: readonly PhaseChange[]
  /** Time of the machines that services of those clouds had. */
  readonly spareMs: number
  /** For how long a budget of machine hours was spent. */
  readonly budgetSpentMs: number
}

/** Jobs begin at these moments; real queues look every few seconds, too. */
const STEP_MS = 5_000
/** Jobs may wait for so long after the last one came, and for as long again as the longest one runs. */
const GIVE_UP_MS = 7 * 86_400_000

/** Whoever decides about the machines of a farm. @returns milliseconds until it wants to decide again */
export type Scale = (farm: Farm) => number

/** Runs jobs on the workers of a cluster in virtual time, under the rules by which clusters grow and shrink. */
export function simulateCluster(
  definition: ClusterDefinition,
  jobs: readonly Job[],
  options: FarmCloudsOptions,
): ClusterSimulation {
  const services = scalableServices(definition.services)
  const clouds = createFarmClouds(definition, options)
  const scale = createFarmScaler(definition, clouds)
  const samples: FarmSample[] = []
  const hasMemory = jobs.some(({ memoryMiB }) => memoryMiB !== undefined)
  const shapes = hasMemory ? workerShapes({ definition, clouds: new Map() }, new Map()) : []
  const fitting = jobs.filter((job) => serviceOf(job, services, shapes) !== undefined)
  const result = runFarm(withKept(services, definition), fitting, { ...options, shapes }, (farm) => {
    const nextMs = scale(farm)
    samples.push(sampleOf(farm, services))
    return nextMs
  })
  return {
    ...result,
    tooLarge: jobs.length - fitting.length,
    unserved: fitting.length - result.waits.length,
    samples,
    phases: clouds.changes,
    spareMs: clouds.spareMs,
    budgetSpentMs: clouds.budgetSpentMs,
  }
}

/** Gives jobs to a farm as they come, and lets `scale` decide about its machines, until all is done. A job that has begun runs to its end. */
export function runFarm(
  services: readonly ScalableService[],
  jobs: readonly Job[],
  options: FarmOptions,
  scale: Scale,
): FarmResult {
  const farm = createFarm(options)
  const queue = jobs.toSorted((one, other) => one.submittedAt - other.submittedAt)
  const longestMs = jobs.reduce((longest, { runMs }) => Math.max(longest, runMs), 0)
  const giveUpAt = (queue.at(-1)?.submittedAt ?? 0) + longestMs + GIVE_UP_MS
  const least = services.reduce((sum, { min }) => sum + min, 0)
  let [next, decideAt] = [0, 0]
  for (let now = 0; now < giveUpAt || farm.isBusy; now += STEP_MS) {
    if (now >= giveUpAt) farm.dropWaiting()
    for (let job = queue[next]; job !== undefined && job.submittedAt <= now; job = queue[next]) {
      const service = serviceOf(job, services, options.shapes ?? [])
      if (service !== undefined) farm.submit(service, job)
      next += 1
    }
    farm.advance(now)
    if (now >= decideAt) decideAt = now + scale(farm)
    const isOver = next === queue.length && !farm.isBusy && farm.machines.length <= least
    if (isOver) break
  }
  return farm.result()
}

/** A simulation is over when only the workers are left that stay without jobs: clouds may keep some, too. */
function withKept(services: readonly ScalableService[], { clouds }: ClusterDefinition): readonly ScalableService[] {
  const kept = clouds.reduce((sum, { min = 0 }) => sum + min, 0)
  const smallest = serviceForJob(services, 1)
  return services.map((service) => (service === smallest ? { ...service, min: Math.max(service.min, kept) } : service))
}

/** The one that the head starts machines of. */
function serviceOf(
  job: Job,
  services: readonly ScalableService[],
  shapes: readonly WorkerShape[],
): ScalableService | undefined {
  return assignJobs(kindsOf([job]), services, shapes).assigned[0]?.service
}

function sampleOf(farm: Farm, services: readonly ScalableService[]): FarmSample {
  const idle = farm.machines.filter(({ idleSince }) => idleSince !== undefined).length
  const coming = farm.machines.filter(({ joinsAt }) => joinsAt > farm.now).length
  return {
    at: farm.now,
    waitingSlots: services.reduce((sum, { name }) => sum + farm.waitingSlots(name), 0),
    coming,
    idle,
    busy: farm.machines.length - idle - coming,
  }
}
