import type { ScalableService } from '../definition/scalable-services.ts'
import type { AssignedJobs } from './assign-jobs.ts'
import type { QueueWorker } from './autoscaler.ts'
import { cheapestFirst } from './choose-clouds.ts'
import { type CloudView, isUsable, serviceIn } from './scaling-view.ts'
import type { WorkerShape } from './worker-shapes.ts'

/** What the choice of a cloud depends on. */
export interface OneCloudInput {
  readonly shapes: readonly WorkerShape[]
  readonly clouds: readonly CloudView[]
  readonly workers: readonly QueueWorker[]
}

/** One cloud's capacity for one service. */
interface Candidate {
  readonly cloud: string
  /** Machines that are idle, starting or can be launched, and that no job has been given yet. */
  available: number
}

/**
 * Restricts each job that must stay in one cloud to a single cloud, so that all its machines are launched there. The
 * choice needs no state: the cloud that got machines in the last decision has the most unused ones, and wins again.
 */
export function assignOneCloudJobs(assigned: readonly AssignedJobs[], input: OneCloudInput): readonly AssignedJobs[] {
  const known = new Map<ScalableService, readonly Candidate[]>()
  return assigned.flatMap((group) => {
    const { service, clouds: eligible, request } = group
    const { machines = 1 } = request
    if (request.inOneCloud !== true || machines === 1) return [group]
    const all = known.get(service) ?? rankClouds(service, input)
    known.set(service, all)
    const candidates = all.filter(({ cloud }) => eligible?.includes(cloud) !== false)
    const slotsPerJob = group.slots / request.jobs
    const slotsFor = (jobs: number) => Math.max(machines * service.slots, jobs * slotsPerJob)
    const counts = new Map<string, number>()
    let left = request.jobs
    for (const candidate of candidates) {
      if (left === 0 || candidate.available < machines) continue
      const jobs = Math.min(left, Math.max(1, Math.floor((candidate.available * service.slots) / slotsPerJob)))
      candidate.available -= Math.ceil(slotsFor(jobs) / service.slots)
      counts.set(candidate.cloud, jobs)
      left -= jobs
    }
    // The other jobs wait for running ones to end, which needs the fewest new machines in the largest cloud.
    const [fallback = largestOf(candidates, service, input.clouds)] = counts.keys()
    if (fallback === undefined) return []
    if (left > 0) counts.set(fallback, (counts.get(fallback) ?? 0) + left)
    return Array.from(counts, ([cloud, jobs]) => ({
      ...group,
      request: { ...request, jobs },
      clouds: [cloud],
      slots: slotsFor(jobs),
    }))
  })
}

/** Best first. */
function rankClouds(service: ScalableService, { shapes, clouds, workers }: OneCloudInput): readonly Candidate[] {
  const busyWorkers = workers.filter((worker) => worker.service === service.name && worker.usedSlots > 0)
  const candidates = clouds.toSorted(cheapestFirst(service)).map((view) => {
    const { live, provisioning, refusal, isEvicting } = serviceIn(service, view)
    const shape = shapes.find((one) => one.service.name === service.name && one.cloud === view.name)
    const canLaunch = refusal === undefined && view.isLost !== true && view.isLeaving !== true
    const capacity = canLaunch ? (shape?.maxCountNow ?? shape?.maxCount ?? 0) : live
    const busy = busyWorkers.filter(({ cloud }) => cloud === view.name).length
    const preferences = [isEvicting !== true, view.isDestination === true, isUsable(view), view.weight > 0]
    return {
      cloud: view.name,
      available: Math.min(capacity - busy, service.max - busyWorkers.length),
      unused: live + provisioning - busy,
      preference: preferences.reduce((sum, isMet) => 2 * sum + Number(isMet), 0),
    }
  })
  return candidates.toSorted((left, right) => right.unused - left.unused || right.preference - left.preference)
}

function largestOf(candidates: readonly Candidate[], service: ScalableService, clouds: readonly CloudView[]) {
  const sizeOf = ({ cloud }: Candidate) =>
    clouds.find(({ name }) => name === cloud)?.services.get(service.name)?.live ?? 0
  return candidates.toSorted((left, right) => sizeOf(right) - sizeOf(left))[0]?.cloud
}
