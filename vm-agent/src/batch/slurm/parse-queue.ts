import type { QueueReport, WaitingJobs } from '@muster/clusters/autoscaler/queue-report.ts'
import type { JobCommands } from '../job-lister.ts'
import { sumUse, type Unexplained, type Use, type UseByMachine, withUseOfJobs } from '../used-slots.ts'
import { sumWaiting } from '../waiting-jobs.ts'
import { decodeSlurmConstraint, hasMatchingOr } from './constraint.ts'
import { decodeGres, decodeJobGpus, JOB_GPU_FIELDS, type JobGpus } from './gres.ts'
import { decodeHostlist } from './hostlist.ts'
import { parseNodeState } from './node-state.ts'

/**
 * Command that lists all unfinished jobs, with one line per pending array. This text format is stable across Slurm
 * releases.
 */
export const SLURM_JOBS = [
  ...['squeue', '--noheader', '--all'],
  // The constraint comes last because it may itself contain `|`. Fields that are parsed together are separated by `;`.
  `--Format=StateCompact:|,NodeList:|,JobArrayID:|,NumCPUs:|,NumNodes:|,Reason:|,MinMemory:|,tres-alloc:;,${JOB_GPU_FIELDS}|,Feature:`,
] as const
/** Command that lists the nodes. A node appears once per partition. */
export const SLURM_NODES = [
  ...['sinfo', '--noheader', '--Node'],
  '--Format=NodeList:|,StateCompact:|,CPUsState:;,Gres:;,GresUsed:|,NodeAddr:|,Memory:|,AllocMem:|,Features:|,Port:|,Reason:',
] as const
/** Stops Slurm from truncating long job array expressions. */
export const SLURM_ENVIRONMENT = { SLURM_BITSTR_LEN: '0' } as const
/** The commands that list jobs, together or per user. */
export const SLURM_JOB_COMMANDS: JobCommands = {
  all: SLURM_JOBS,
  users: ['squeue', '--noheader', '--all', '--format=%u'],
  ofUser: (user) => [...SLURM_JOBS, `--user=${user}`],
  environment: SLURM_ENVIRONMENT,
}

/**
 * Pending reasons that more machines would not resolve. `PartitionConfig` is not one: an empty cluster reports it for
 * every job.
 */
const OTHER_REASONS =
  /^(Dependency|BeginTime|JobHeld|JobArrayTaskLimit|Assoc|QOS|Licenses|Reservation|Invalid|PartitionDown|PartitionInactive)/
/** Pending reason of a job that no node could run, not even a placeholder. */
const NO_NODE_FITS = 'BadConstraints'
const NONE = '(null)'

/**
 * Parses the output of `SLURM_JOBS` and `SLURM_NODES`, run in that order. Malformed lines are skipped.
 * @param before - `unexplained` from the previous poll; see `withUseOfJobs`
 */
export function decodeSlurmQueue(
  jobs: string,
  nodes: string,
  before: Unexplained = new Map(),
): { readonly report: QueueReport; readonly unexplained: Unexplained } {
  const rows = linesOf(jobs).map((line) => line.split('|'))
  const listed = new Map(linesOf(nodes).flatMap(machineOf))
  const { machines, unexplained } = withUseOfJobs(listed, runningOf(rows, listed), before)
  const report = { ...pendingOf(rows), machines: [...machines.values()], totals: totalsOf(rows) }
  const retained = retainedOf(rows, nodes)
  return { report: retained.length === 0 ? report : { ...report, retained }, unexplained }
}

/** Lists the nodes that have a job according to either command, are paused, or are in an unrecognized state. */
function retainedOf(rows: readonly Row[], nodes: string): NonNullable<QueueReport['retained']> {
  // A completing job has ended, and can stay on a broken node forever.
  const names = new Set(
    rows.flatMap(([state, list = '']) => (state === 'PD' || state === 'CG' ? [] : decodeHostlist(list))),
  )
  const addresses = new Map<string, string>()
  for (const line of linesOf(nodes)) {
    const [name = '', state = '', cpus = '', address = ''] = line.split('|')
    const { availability } = parseNodeState(state)
    addresses.set(name, address)
    if (availability === 'paused' || availability === 'unrecognized' || Number.parseInt(cpus, 10) > 0) names.add(name)
  }
  return Array.from(names, (name) => ({ name, address: addresses.get(name) ?? '' }))
}

/** The columns of one job. */
type Row = readonly string[]

/** Every task of an array counts, even beyond the array's limit on simultaneous tasks. */
function totalsOf(rows: readonly Row[]): NonNullable<QueueReport['totals']> {
  const pending = rows.filter(([state]) => state === 'PD').map(([, , id = '']) => tasksOf(id.replace(/%\d+/, '')))
  return {
    running: rows.filter(([state]) => state === 'R').length,
    pending: pending.reduce((sum, tasks) => sum + tasks, 0),
  }
}

function pendingOf(rows: readonly Row[]): Pick<QueueReport, 'waiting' | 'unfit' | 'skipped'> {
  const waiting: WaitingJobs[] = []
  let unfit = 0
  for (const [state, , id = '', cpus = '', count = '', reason = '', memory = '', tres = '', ...rest] of rows) {
    const [total = '', ...gpuFields] = tres.split(';')
    const machines = Number(count)
    const slots = Math.ceil(Number(cpus) / machines)
    if (state !== 'PD' || !(slots >= 1) || OTHER_REASONS.test(reason)) continue
    const constraint = rest.join('|')
    const needs = constraint === NONE || constraint === '' ? {} : { needs: decodeSlurmConstraint(constraint) }
    const size = { slots, ...machinesOf(machines, constraint), ...memoryOf(memory, total, slots) }
    if (reason === NO_NODE_FITS) unfit += tasksOf(id)
    else waiting.push({ ...withGpus(size, decodeJobGpus(gpuFields, machines)), jobs: tasksOf(id), ...needs })
  }
  return { ...sumWaiting(waiting), unfit }
}

function machinesOf(machines: number, constraint: string): Pick<WaitingJobs, 'machines' | 'inOneCloud'> {
  if (machines <= 1) return {}
  return hasMatchingOr(constraint) ? { machines, inOneCloud: true } : { machines }
}

/** A pending job's CPUs and memory do not always include what it has requested per GPU. */
function withGpus(size: Omit<WaitingJobs, 'jobs'>, requested: JobGpus | undefined): Omit<WaitingJobs, 'jobs'> {
  if (requested === undefined) return size
  const { cpus, memoryMiB, ...gpus } = requested
  return { ...size, slots: Math.max(size.slots, cpus), ...(memoryMiB > 0 && { memoryMiB }), gpus }
}

/**
 * Jobs report only their totals, which may be spread unevenly. So each node's share is capped at the usage it reports
 * itself.
 */
function runningOf(rows: readonly Row[], listed: ReadonlyMap<string, Use>): UseByMachine {
  const shares = rows.flatMap(([state, nodes = '', , cpus, , , , tres = '']) => {
    const [total = '', ...gpuFields] = tres.split(';')
    // A suspended job has released its CPUs.
    const names = state === 'PD' || state === 'S' ? [] : decodeHostlist(nodes)
    const shareOf = (sum: number) => Math.ceil(sum / names.length) || 0
    const share = {
      usedSlots: shareOf(Number(cpus)),
      usedMemoryMiB: shareOf(totalMebibytesOf(total)),
      usedGpus: decodeJobGpus(gpuFields, names.length)?.count ?? 0,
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

function machineOf(line: string) {
  const [name = '', state = '', cpus = '', address = '', memory = '', usedMemory = '', features = ''] = line.split('|')
  const [counts = '', gres, usedGres] = cpus.split(';')
  const [used, , , slots] = counts.split('/').map(Number)
  const gpus = decodeGres(gres)
  const { name: stateName, availability } = parseNodeState(state)
  if (availability !== 'accepting' || used === undefined || !(slots !== undefined && slots >= 1)) return []
  const machine = {
    ...{ name, address, slots },
    // A node that is completing a job counts as busy.
    usedSlots: stateName === 'completing' ? Math.max(1, used) : used,
    ...(Number(memory) > 0 ? { memoryMiB: Number(memory), usedMemoryMiB: Number(usedMemory) || 0 } : {}),
    ...(gpus && { gpus, usedGpus: decodeGres(usedGres)?.count ?? 0 }),
    features: features === NONE || features === '' ? [] : features.split(','),
  }
  return [[name, machine] as const]
}

/**
 * Returns the memory that a job needs per node. Slurm prints `--mem` and `--mem-per-cpu` the same way, so the total is
 * used to distinguish them.
 * @param total - the job's TRES, such as `cpu=2,mem=2G,node=1`
 */
function memoryOf(requested: string, total: string, slots: number): Pick<WaitingJobs, 'memoryMiB'> {
  const each = mebibytesOf(requested)
  if (Number.isNaN(each)) return {}
  const nodes = Number(/\bnode=(\d+)/.exec(total)?.[1] ?? 1)
  const isPerCpu = totalMebibytesOf(total) > each * nodes
  // `--mem=0` requests all of a node's memory. Count it as 1 MiB, which fits any worker whose memory is not fully
  // allocated.
  return { memoryMiB: Math.max(1, Math.ceil(isPerCpu ? each * slots : each)) }
}

function totalMebibytesOf(total: string): number {
  return mebibytesOf(/\bmem=([^,]+)/.exec(total)?.[1] ?? '')
}

/** @returns NaN if the text is not a size */
function mebibytesOf(text: string): number {
  const [, number, unit] = /^([\d.]+)([MGTP]?)$/.exec(text) ?? []
  return Number(number) * 1024 ** 'MGTP'.indexOf(unit || 'M')
}

/** Returns the addresses of all nodes in the output of `SLURM_NODES`, including unresponsive ones. */
export function slurmAddresses(nodes: string): readonly string[] {
  return [...new Set(linesOf(nodes).flatMap((line) => line.split('|')[3] ?? []))]
}

/** Tasks of `7_[1-50%5]` that may run at a time; 1 for a job that is no array. */
function tasksOf(id: string): number {
  const [, ranges, limit = 'Infinity'] = /_\[([\d,:-]+)(?:%(\d+))?\]$/.exec(id) ?? []
  if (ranges === undefined) return 1
  const tasks = ranges.split(',').reduce((sum, range) => {
    const [, first = '0', last = first, step = '1'] = /^(\d+)(?:-(\d+))?(?::(\d+))?$/.exec(range) ?? []
    return sum + Math.floor((Number(last) - Number(first)) / Math.max(1, Number(step))) + 1
  }, 0)
  return Math.min(tasks, Number(limit))
}

function linesOf(text: string): readonly string[] {
  return text.split('\n').filter((line) => line !== '')
}
