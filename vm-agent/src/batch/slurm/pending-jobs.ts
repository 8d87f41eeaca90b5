import {
  type BlockedJobs,
  MAX_WAITING,
  type Origin,
  type QueueReport,
  type WaitingJobs,
} from '@muster/clusters/autoscaler/queue-report.ts'
import type { WorkerShape } from '@muster/clusters/autoscaler/worker-shapes.ts'
import { parseArray } from '@muster/clusters/queue/job-arrays.ts'
import { needOf, type PendingCause, parsePendingReason } from '@muster/clusters/queue/pending-reasons.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { sumWaiting } from '../waiting-jobs.ts'
import { decodeJobGpus } from './gres.ts'
import { decodeHostlist } from './hostlist.ts'
import { decodeJobRequest } from './job-request.ts'
import { mainIdOf, mebibytesOf, minDurationOf, type SlurmJob, totalMebibytesOf } from './parse-jobs.ts'
import { isPlaceholder, isPlaceholderOf } from './placeholders.ts'
import type { SchedulingPolicy } from './policy.ts'
import { type Amounts, createLimitTracker, parseAmounts, type Submitter, toRunMinutes } from './user-limits.ts'

/** What the meaning of a job depends on. */
export interface QueueContext {
  readonly policy: SchedulingPolicy
  /** The workers that can be launched; empty while they are unknown. */
  readonly shapes: readonly WorkerShape[]
  /** See `BatchQueue.read`. */
  readonly unserved: ReadonlySet<string>
  /** See `parseSweepDemands`. */
  readonly demands: ReadonlyMap<number, number>
  /** See `createStuckJobFinder`. */
  readonly stuck: ReadonlySet<string>
}

/** Backfill considers only the first 500 jobs. In a longer queue, a job may stall just because of its position. */
const LONG_QUEUE = 400
/** Causes that say nothing about a job's requirements, and that its user has chosen. */
const POSTPONED: readonly (PendingCause | undefined)[] = ['on-hold', 'dependency', 'start-time']
/** Causes that may concern only one of a job's partitions. */
const OF_ONE_PARTITION: readonly (PendingCause | undefined)[] = ['time-limit', 'partition-closed', 'not-allowed']

/**
 * Finds the jobs that more workers would help, within their users' limits, and those that cannot start as they are.
 * @param jobs - all of them, by priority
 */
export function decodePendingJobs(
  jobs: readonly SlurmJob[],
  context: QueueContext,
): Pick<QueueReport, 'waiting' | 'blocked' | 'skipped'> {
  const started = jobs.filter(({ phase }) => phase !== 'pending' && phase !== 'inactive')
  const pending = jobs.filter(
    ({ phase, reason }) => phase === 'pending' && !POSTPONED.includes(parsePendingReason(reason)),
  )
  const [admit, requestOf] = [createAdmission(started, context), createRequestDecoder(started, context)]
  // All reasons that are not recognized get one worker together.
  const trial = pending.find(
    ({ reason, nodes, requiredNodes }) =>
      parsePendingReason(reason) === undefined && nodes === '1' && requiredNodes === '',
  )
  const waiting: WaitingJobs[] = []
  const blocked: BlockedJobs[] = []
  for (const [kind, group] of Map.groupBy(pending, kindOf)) {
    const origin = originOf(group, `${kind} ${context.policy.digest} ${pending.length > LONG_QUEUE}`)
    for (const [cause, own] of Map.groupBy(group, (job) => causeOf(job, started.length > 0, context.policy))) {
      if (cause !== undefined && (needOf(cause) === 'person' || cause === 'maintenance'))
        blocked.push({ cause, jobs: own.reduce((sum, { id }) => sum + parseArray(id).tasks, 0), origin })
      const eligible = own.filter((job) => cause === 'worker' || job === trial)
      const requests = eligible.flatMap((job) => {
        const request = requestOf(job)
        return request === undefined
          ? []
          : { ...request, origin, jobs: job === trial ? 1 : admit(job, request, origin) }
      })
      for (const request of own.some(isHeterogeneous) ? joinParts(requests) : requests) waiting.push(request)
    }
  }
  return {
    ...sumWaiting(waiting.filter((request) => request.jobs > 0)),
    ...(blocked.length > 0 && { blocked: blocked.slice(0, MAX_WAITING) }),
  }
}

/** Corrects a job's reason by what else is known. `worker` stands for every cause that a new worker resolves. */
function causeOf(
  job: SlurmJob,
  isAnyStarted: boolean,
  { clusterReservations, reservedNodes }: SchedulingPolicy,
): PendingCause | undefined {
  const cause = parsePendingReason(job.reason)
  // With nothing running, waiting does not help.
  if (cause === 'at-limit' && !isAnyStarted) return 'exceeds-limit'
  const needsWorker =
    needOf(cause) === 'worker' ||
    cause === 'maintenance' ||
    (OF_ONE_PARTITION.includes(cause) && job.partitions.includes(','))
  if (!needsWorker) return cause
  // Slurm shows this only beside a worker, and also for a reservation that a new worker would not be part of.
  if (job.reservation === '' && clusterReservations.values().some((untilMs) => untilMs < minDurationOf(job)))
    return 'maintenance'
  if (job.reservation !== '' && !clusterReservations.has(job.reservation))
    return reservedNodes.values().every(isPlaceholder) ? 'empty-reservation' : 'named-workers'
  const isBound = job.requiredNodes !== '' && decodeHostlist(job.requiredNodes).length >= Number(job.nodes)
  return isBound ? 'named-workers' : 'worker'
}

function isHeterogeneous({ id }: SlurmJob): boolean {
  return id.includes('+')
}

/** All that a job's user has chosen. Its totals and its number of nodes are left out, because Slurm revises them. */
function requirementsOf({ id, state, reason, nodeList, nodes, tres, cpus, ...chosen }: SlurmJob): string {
  return `${Object.values(chosen).join('|')}|${/\bnode=\d+/.exec(tres)}`
}

/** Jobs of one kind are interchangeable, or the parts of one heterogeneous job. */
function kindOf(job: SlurmJob): string {
  return isHeterogeneous(job) ? `${mainIdOf(job)}` : requirementsOf(job)
}

/** The digest changes when a job joins or leaves the group, so a group that advances never counts as stalled. */
function originOf(group: readonly SlurmJob[], settings: string): Origin {
  const ids = group.map(mainIdOf).sort((left, right) => left - right)
  const tasks = group.reduce((sum, { id }) => sum + parseArray(id).tasks, 0)
  return { job: `${ids[0]}`, digest: digestText(`${settings} ${ids[0]} ${ids.at(-1)} ${tasks}`).slice(0, 16) }
}

/** The parts of a heterogeneous job start together, on different workers. Similar ones become one parallel job. */
function joinParts(parts: readonly WaitingJobs[]): readonly WaitingJobs[] {
  const similar = Map.groupBy(parts, ({ gpus, needs, only }) => JSON.stringify([gpus, needs, only]))
  return Array.from(similar.values(), (group) => {
    const machines = group.reduce((sum, part) => sum + (part.machines ?? 1), 0)
    return {
      ...group[0],
      jobs: Math.min(...group.map(({ jobs }) => jobs)),
      slots: Math.max(...group.map(({ slots }) => slots)),
      memoryMiB: Math.max(...group.map(({ memoryMiB = 0 }) => memoryMiB)),
      ...(machines > 1 && { machines }),
      ...(group.some(({ isExclusive }) => isExclusive) && { isExclusive: true }),
    }
  })
}

/** @returns a function that gives a job's request; undefined if no new worker would have its partition and its disk */
function createRequestDecoder(started: readonly SlurmJob[], { policy, shapes }: QueueContext) {
  const excludesOthers = ({ sharing }: SlurmJob) => sharing === 'USER' || sharing === 'MCS'
  const excluding = started.filter(excludesOthers)
  const decode = (job: SlurmJob): WaitingJobs | undefined => {
    const lists = job.partitions.split(',').map((name) => policy.partitions.get(name)?.nodes)
    const inPartitions = shapes.filter((shape) =>
      lists.some((nodes) => nodes?.some((node) => isPlaceholderOf(shape, node)) ?? true),
    )
    // Jobs do not use up the disk in Slurm's accounts, so its size only selects the types of workers.
    const allowed = inPartitions.filter(({ tmpDiskMiB = 0 }) => tmpDiskMiB >= (mebibytesOf(job.tmpDisk) || 0))
    if (allowed.length === 0 && shapes.length > 0) return undefined
    const neighbors = (excludesOthers(job) ? started : excluding).filter(({ user }) => user !== job.user)
    const excluded = new Set([
      ...decodeHostlist(job.excludedNodes),
      ...policy.reservedNodes,
      ...neighbors.flatMap(({ nodeList }) => decodeHostlist(nodeList)),
    ])
    return {
      ...decodeJobRequest(policy.countsMemory ? job : { ...job, memory: '' }, allowed),
      ...(allowed.length < shapes.length && {
        only: allowed.map(({ service, cloud }) => ({ service: service.name, cloud })),
      }),
      ...(excluded.size > 0 && { excluded: [...excluded] }),
    }
  }
  const cache = new Map<string, WaitingJobs | undefined>()
  return (job: SlurmJob) => {
    const key = `${requirementsOf(job)} ${job.cpus} ${job.nodes}`
    if (!cache.has(key)) cache.set(key, decode(job))
    return cache.get(key)
  }
}

/** @returns a function that counts how many of a job's tasks its limits allow, after those of the earlier calls */
function createAdmission(started: readonly SlurmJob[], { policy, shapes, unserved, demands, stuck }: QueueContext) {
  const tracker = createLimitTracker(policy.limits)
  const mostSlots = Math.max(0, ...shapes.map(({ service }) => service.slots)) || Number.POSITIVE_INFINITY
  const submitterOf = ({ user, association, qos, partitions }: SlurmJob): Submitter => ({
    user,
    association,
    qos: [policy.partitions.get(partitions)?.qos ?? '', qos],
  })
  // Jobs that share a node count it once. So each takes the smallest possible share, and is never held back wrongly.
  const sizeOf = (job: SlurmJob, nodes: number): Amounts => ({
    // Slurm does not count a share toward a limit on GPUs.
    'gres/gpu': Math.floor(decodeJobGpus(job.gpus.split(';'), nodes)?.count ?? 0),
    ...parseAmounts(job.tres),
    jobs: 1,
    cpu: Number(job.cpus),
    mem: totalMebibytesOf(job),
    node: job.sharing === 'NO' ? nodes : Math.min(nodes, Number(job.cpus) / mostSlots),
  })
  // Slurm releases a job's share of a limit before its job slots. The next job takes those, and needs no new worker.
  const running = started.filter(({ phase, id }) => phase === 'running' || (phase === 'ending' && !stuck.has(id)))
  for (const job of running) tracker.add(submitterOf(job), sizeOf(job, Number(job.nodes)), 1)
  const runningTasks = Map.groupBy(running, mainIdOf)
  return (job: SlurmJob, { machines = 1 }: WaitingJobs, { digest }: Origin): number => {
    const { tasks, limit } = parseArray(job.id)
    if (unserved.has(digest)) return tasks
    const [submitter, amounts, minutes] = [submitterOf(job), sizeOf(job, machines), minDurationOf(job) / MINUTE_MS]
    // A job without a time limit gets a worker, beside which Slurm gives its own verdict.
    const size = Number.isFinite(minutes) ? { ...amounts, ...toRunMinutes(amounts, minutes) } : amounts
    const atOnce = Math.min(limit, demands.get(mainIdOf(job)) ?? limit)
    const inArray = Math.max(0, atOnce - (runningTasks.get(mainIdOf(job))?.length ?? 0))
    const count = Math.min(tasks, inArray, tracker.remaining(submitter, size))
    tracker.add(submitter, size, count)
    return count
  }
}
