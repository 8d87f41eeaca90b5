import { assignJobs } from '@muster/clusters/autoscaler/assign-jobs.ts'
import { type WorkerShape, workerShapes } from '@muster/clusters/autoscaler/worker-shapes.ts'
import type { ScalableService } from '@muster/clusters/definition/scalable-services.ts'
import { scalableServices, serviceForJob } from '@muster/clusters/definition/scalable-services.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { createSimulatedClouds, type PhaseChange, type SimulatedCloudsOptions } from './simulated-clouds.ts'
import {
  createSimulatedCluster,
  type Job,
  type SimulatedCluster,
  type SimulationOptions,
  type SimulationResult,
} from './simulated-cluster.ts'
import { createSimulatedHead, groupJobs } from './simulated-head.ts'

/** The state of a simulated cluster at one point in time. */
export interface SimulationSample {
  /** Milliseconds since the first job. */
  readonly at: number
  readonly waitingSlots: number
  /** Machine counts by state. */
  readonly provisioning: number
  readonly busy: number
  readonly idle: number
}

/** The result of simulating a cluster. */
export interface ClusterSimulation extends SimulationResult {
  /** Jobs that no machine of the cluster can run. */
  readonly tooLarge: number
  /** Jobs that were still pending when the simulation timed out; see `DRAIN_TIMEOUT_MS`. */
  readonly unserved: number
  /** One sample per autoscaler decision, oldest first. */
  readonly samples: readonly SimulationSample[]
  /** Phase transitions of the overflow clouds. */
  readonly phases: readonly PhaseChange[]
  /** Total machine time of the fixed services in overflow clouds. */
  readonly overflowMs: number
  /** Total time during which a core-hour budget was exhausted. */
  readonly budgetSpentMs: number
}

/** Time step of the simulation. Real batch schedulers also run every few seconds. */
const STEP_MS = 5_000
/** Pending jobs are dropped this long after the last submission plus the longest run time. */
const DRAIN_TIMEOUT_MS = 7 * 86_400_000

/** An autoscaler for a simulated cluster. @returns milliseconds until its next decision */
export type ScalingCallback = (cluster: SimulatedCluster) => number

/** Runs jobs on a cluster's workers in virtual time, using the real autoscaler. */
export function simulateCluster(
  definition: ClusterDefinition,
  jobs: readonly Job[],
  options: SimulatedCloudsOptions,
): ClusterSimulation {
  const services = scalableServices(definition.services)
  const clouds = createSimulatedClouds(definition, options)
  const scale = createSimulatedHead(definition, clouds)
  const samples: SimulationSample[] = []
  const anyJobRequestsMemory = jobs.some(({ memoryMiB }) => memoryMiB !== undefined)
  const shapes = anyJobRequestsMemory ? workerShapes({ definition, clouds: new Map() }, new Map()) : []
  const schedulableJobs = jobs.filter((job) => serviceOf(job, services, shapes) !== undefined)
  const result = runSimulation(
    withCloudMinimumsAdded(services, definition),
    schedulableJobs,
    { ...options, shapes },
    (cluster) => {
      const nextMs = scale(cluster)
      samples.push(sampleOf(cluster, services))
      return nextMs
    },
  )
  return {
    ...result,
    tooLarge: jobs.length - schedulableJobs.length,
    unserved: schedulableJobs.length - result.waits.length,
    samples,
    phases: clouds.changes,
    overflowMs: clouds.overflowMs,
    budgetSpentMs: clouds.budgetSpentMs,
  }
}

/**
 * Submits jobs to a simulated cluster at their trace times and calls `scale`, until all jobs are done and the cluster
 * has scaled down. A job that has started always runs to completion.
 */
export function runSimulation(
  services: readonly ScalableService[],
  jobs: readonly Job[],
  options: SimulationOptions,
  scale: ScalingCallback,
): SimulationResult {
  const cluster = createSimulatedCluster(options)
  const queue = jobs.toSorted((left, right) => left.submittedAt - right.submittedAt)
  const longestMs = jobs.reduce((longest, { runMs }) => Math.max(longest, runMs), 0)
  const deadline = (queue.at(-1)?.submittedAt ?? 0) + longestMs + DRAIN_TIMEOUT_MS
  const minCount = services.reduce((sum, { min }) => sum + min, 0)
  let [next, decideAt] = [0, 0]
  for (let now = 0; now < deadline || cluster.isBusy; now += STEP_MS) {
    if (now >= deadline) cluster.dropWaiting()
    for (let job = queue[next]; job !== undefined && job.submittedAt <= now; job = queue[next]) {
      const service = serviceOf(job, services, options.shapes ?? [])
      if (service !== undefined) cluster.submit(service, job)
      next += 1
    }
    cluster.advance(now)
    if (now >= decideAt) decideAt = now + scale(cluster)
    const isFinished = next === queue.length && !cluster.isBusy && cluster.machines.length <= minCount
    if (isFinished) break
  }
  return cluster.result()
}

/**
 * Raises the smallest service's `min` to the sum of the clouds' minimums, so that the simulation ends when only those
 * workers remain.
 */
function withCloudMinimumsAdded(
  services: readonly ScalableService[],
  { clouds }: ClusterDefinition,
): readonly ScalableService[] {
  const totalCloudMin = clouds.reduce((sum, { min = 0 }) => sum + min, 0)
  const smallest = serviceForJob(services, 1)
  return services.map((service) =>
    service === smallest ? { ...service, min: Math.max(service.min, totalCloudMin) } : service,
  )
}

/** The service that the autoscaler would scale up for this job. */
function serviceOf(
  job: Job,
  services: readonly ScalableService[],
  shapes: readonly WorkerShape[],
): ScalableService | undefined {
  return assignJobs(groupJobs([job]), services, shapes).assigned[0]?.service
}

function sampleOf(cluster: SimulatedCluster, services: readonly ScalableService[]): SimulationSample {
  const idle = cluster.machines.filter(({ idleSince }) => idleSince !== undefined).length
  const provisioning = cluster.machines.filter(({ joinsAt }) => joinsAt > cluster.now).length
  return {
    at: cluster.now,
    waitingSlots: services.reduce((sum, { name }) => sum + cluster.waitingSlots(name), 0),
    provisioning,
    idle,
    busy: cluster.machines.length - idle - provisioning,
  }
}
