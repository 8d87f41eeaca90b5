import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { parseArray } from '@muster/clusters/queue/job-arrays.ts'
import { needOf, parsePendingReason } from '@muster/clusters/queue/pending-reasons.ts'
import { quoteUnrecognized } from '../unrecognized.ts'
import { sumUse, type Unexplained, type Use, type UseByMachine, withUseOfJobs } from '../used-slots.ts'
import { decodeJobGpus } from './gres.ts'
import { decodeHostlist } from './hostlist.ts'
import { isCordoned, parseNodeState } from './node-state.ts'
import { parseJob, type SlurmJob, totalMebibytesOf } from './parse-jobs.ts'
import { type ListedNode, parseNode } from './parse-nodes.ts'
import { decodePendingJobs, type QueueContext } from './pending-jobs.ts'
import { isPlaceholder } from './placeholders.ts'
import { DEFAULT_POLICY } from './policy.ts'

/** One poll of Slurm. */
export interface SlurmSnapshot {
  readonly report: QueueReport
  /** All nodes except the placeholders. */
  readonly nodes: readonly ListedNode[]
  /** See `withUseOfJobs`. */
  readonly unexplained: Unexplained
}

const DEFAULT_CONTEXT: QueueContext = {
  policy: DEFAULT_POLICY,
  shapes: [],
  unserved: new Set(),
  demands: new Map(),
  stuck: new Set(),
}

/**
 * Parses the output of `SLURM_JOBS` and `SLURM_NODES`, run in that order. It reports what it does not recognize.
 * @param before - `unexplained` from the previous poll
 */
export function decodeSlurmQueue(
  jobText: string,
  nodeText: string,
  before: Unexplained = new Map(),
  known: Partial<QueueContext> = {},
): SlurmSnapshot {
  const context = { ...DEFAULT_CONTEXT, ...known }
  const { policy } = context
  const malformed: string[] = []
  const unreadable: string[] = []
  const parseLines = <T>(text: string, parse: (line: string) => T | undefined) =>
    // Slurm's tools print warnings about their configuration first.
    (text.match(/^(?!squeue: |sinfo: ).+/gm) ?? []).flatMap((line) => {
      const parsed = parse(line)
      if (parsed !== undefined) return [parsed]
      // A pending job is on no worker, so it must not keep all of them.
      if (/^PENDING\|\|\d/.test(line)) unreadable.push(line)
      else malformed.push(line)
      return []
    })
  const jobs = parseLines(jobText, parseJob)
  const byName = new Map(parseLines(nodeText, parseNode).map((node) => [node.name, node]))
  const nodes = [...byName.values()].filter(({ name }) => name !== '' && !isPlaceholder(name))
  // Jobs cannot run without nodes, so this empty list is not to be believed.
  if (byName.size === 0 && jobs.some(({ phase }) => phase === 'running')) malformed.push('')
  const listed = new Map(nodes.flatMap(machineOf))
  const { machines, unexplained } = withUseOfJobs(listed, runningOf(jobs, listed), before)
  const kept = policy.keptNodes.flatMap(({ names, count }) => names.filter((name) => listed.has(name)).slice(0, count))
  const retained = retainedOf(jobs, nodes, new Set([...policy.reservedNodes, ...kept]))
  const notices = [...noticesOf(jobs, malformed), ...unreadableNoticesOf(unreadable)]
  const report = {
    ...decodePendingJobs(jobs, context),
    machines: [...machines.values()],
    totals: totalsOf(jobs),
    ...(retained.length > 0 && {
      retained: retained.map((name) => ({ name, address: byName.get(name)?.address ?? '' })),
    }),
    ...(notices.length > 0 && { notices }),
    ...(malformed.length > 0 && { isIncomplete: true }),
  }
  return { report, nodes, unexplained }
}

function noticesOf(jobs: readonly SlurmJob[], malformed: readonly string[]) {
  const states = jobs.filter(({ phase }) => phase === undefined).map(({ state }) => state)
  const reasons = jobs.flatMap(({ phase, reason }) =>
    phase === 'pending' && !parsePendingReason(reason) ? reason : [],
  )
  return [
    ...quoteUnrecognized("Slurm's output", malformed, 'It removes no workers meanwhile'),
    ...quoteUnrecognized('the job state', states, 'It keeps the workers of such jobs, and launches none'),
    ...quoteUnrecognized('the pending reason', reasons, 'It launches at most one worker for such jobs'),
  ]
}

function unreadableNoticesOf(lines: readonly string[]) {
  const job = `${Number.parseInt(lines[0]?.split('|')[2] ?? '', 10)}`
  return quoteUnrecognized('the pending job', lines, 'It launches no worker for it').map((notice) => ({
    ...notice,
    job,
  }))
}

/** Names the nodes that have a job according to either command, that a job requires, or that are reserved or cordoned. */
function retainedOf(
  jobs: readonly SlurmJob[],
  nodes: readonly ListedNode[],
  reserved: ReadonlySet<string>,
): readonly string[] {
  const ofJobs = jobs.flatMap(({ phase, nodeList }) =>
    phase === 'pending' || phase === 'ending' || phase === 'inactive' ? [] : decodeHostlist(nodeList),
  )
  const required = new Set(
    jobs
      .filter(({ phase, reason }) => phase === 'pending' && needOf(parsePendingReason(reason)) !== 'person')
      .flatMap(({ requiredNodes }) => decodeHostlist(requiredNodes)),
  )
  const isAwaited = ({ name, state }: ListedNode) =>
    (reserved.has(name) || required.has(name)) && parseNodeState(state).availability === 'accepting'
  const others = nodes.filter((node) => node.usedCpus > 0 || isCordoned(node) || isAwaited(node))
  return [...new Set([...ofJobs, ...others.map(({ name }) => name)])]
}

/** Every task of an array counts, even beyond the array's limit on simultaneous tasks. */
function totalsOf(jobs: readonly SlurmJob[]): NonNullable<QueueReport['totals']> {
  return {
    running: jobs.filter(({ phase }) => phase === 'running').length,
    pending: jobs.reduce((sum, { phase, id }) => sum + (phase === 'pending' ? parseArray(id).tasks : 0), 0),
  }
}

/**
 * Jobs report only their totals, which may be spread unevenly. So each node's share is capped at the usage it reports
 * itself.
 */
function runningOf(jobs: readonly SlurmJob[], listed: ReadonlyMap<string, Use>): UseByMachine {
  const shares = jobs.flatMap((job) => {
    const names = job.phase === 'pending' || job.phase === 'suspended' ? [] : decodeHostlist(job.nodeList)
    const shareOf = (sum: number) => Math.ceil(sum / names.length) || 0
    const share = {
      usedSlots: shareOf(Number(job.cpus)),
      usedMemoryMiB: shareOf(totalMebibytesOf(job)),
      usedGpus: decodeJobGpus(job.gpus.split(';'), names.length)?.count ?? 0,
    }
    return names.map((name) => [name, share] as const)
  })
  return new Map(
    Array.from(sumUse(shares), ([name, sum]) => {
      const least = (key: keyof Use) => Math.min(sum[key], listed.get(name)?.[key] ?? 0)
      return [
        name,
        { usedSlots: least('usedSlots'), usedMemoryMiB: least('usedMemoryMiB'), usedGpus: least('usedGpus') },
      ]
    }),
  )
}

function machineOf({
  name,
  address,
  state,
  cpus,
  usedCpus,
  memoryMiB,
  usedMemoryMiB,
  gpus,
  usedGpus,
  features,
}: ListedNode) {
  const { name: stateName, availability } = parseNodeState(state)
  if (availability !== 'accepting' || cpus < 1) return []
  const machine = {
    name,
    address,
    slots: cpus,
    // A node that is completing a job counts as busy.
    usedSlots: stateName === 'completing' ? Math.max(1, usedCpus) : usedCpus,
    ...(memoryMiB > 0 && { memoryMiB, usedMemoryMiB }),
    ...(gpus && { gpus, usedGpus }),
    features: [...features],
  }
  return [[name, machine] as const]
}
