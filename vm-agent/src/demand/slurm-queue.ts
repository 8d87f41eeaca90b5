import type { QueueReport, WaitingJobs } from '@muster/clusters/autoscaler/queue-report.ts'
import { decodeSlurmConstraint } from './slurm-constraint.ts'
import { decodeHostlist } from './slurm-hostlist.ts'
import { sumUse, type Unexplained, type Use, type UseByMachine, withUseOfJobs } from './used-slots.ts'
import { sumWaiting } from './waiting-jobs.ts'

/** Asks for all jobs that have not ended, a pending array in one line. Its text form is the same in all releases. */
export const SLURM_JOBS = [
  ...['squeue', '--noheader', '--all'],
  // The constraint comes last, as it may have bars of its own.
  '--Format=StateCompact:|,NodeList:|,JobArrayID:|,NumCPUs:|,NumNodes:|,Reason:|,MinMemory:|,tres-alloc:|,Feature:',
] as const
/** Asks for the machines; with several partitions a machine comes more than once. */
export const SLURM_NODES = [
  ...['sinfo', '--noheader', '--Node'],
  '--Format=NodeList:|,StateCompact:|,CPUsState:|,NodeAddr:|,Memory:|,AllocMem:|,Features:',
] as const
/** Else long arrays are cut. */
export const SLURM_ENVIRONMENT = { SLURM_BITSTR_LEN: '0' } as const

/** More machines would not help these. A cluster without machines says `PartitionConfig` of every job, which they would. */
const OTHER_REASONS =
  /^(Dependency|BeginTime|JobHeld|JobArrayTaskLimit|Assoc|QOS|Licenses|Reservation|Invalid|PartitionDown|PartitionInactive)/
/** Slurm holds a job that no node could run any more, not even a placeholder. */
const NO_NODE_FITS = 'BadConstraints'
const NONE = '(null)'
/** States of machines that take jobs; a star means that they do not answer. */
const TAKING = /^(idle|mix|alloc|comp)[a-z]*$/

/**
 * Reads what `SLURM_JOBS` and, after it, `SLURM_NODES` have printed. Lines of another form are left out.
 *
 * @param before - `unexplained` of the look before; see `withUseOfJobs`
 */
export function decodeSlurmQueue(
  jobs: string,
  nodes: string,
  before: Unexplained = new Map(),
): { readonly report: QueueReport; readonly unexplained: Unexplained } {
  const rows = linesOf(jobs).map((line) => line.split('|'))
  const listed = new Map(linesOf(nodes).flatMap(machineOf))
  const { machines, unexplained } = withUseOfJobs(listed, runningOf(rows, listed), before)
  return { report: { ...pendingOf(rows), machines: [...machines.values()] }, unexplained }
}

/** The columns of one job. */
type Row = readonly string[]

function pendingOf(rows: readonly Row[]): Pick<QueueReport, 'waiting' | 'unfit'> {
  const waiting: WaitingJobs[] = []
  let unfit = 0
  for (const [state, , id = '', cpus = '', count = '', reason = '', memory = '', total = '', ...rest] of rows) {
    const machines = Number(count)
    const slots = Math.ceil(Number(cpus) / machines)
    if (state !== 'PD' || !(slots >= 1) || OTHER_REASONS.test(reason)) continue
    const constraint = rest.join('|')
    const needs = constraint === NONE || constraint === '' ? {} : { needs: decodeSlurmConstraint(constraint, machines) }
    const size = { slots, ...(machines > 1 ? { machines } : {}), ...memoryOf(memory, total, slots) }
    if (reason === NO_NODE_FITS) unfit += tasksOf(id)
    else waiting.push({ ...size, jobs: tasksOf(id), ...needs })
  }
  return { waiting: sumWaiting(waiting), unfit }
}

/** A job tells its sum only. No machine has given more than it says itself: shares may be uneven, and memory not counted. */
function runningOf(rows: readonly Row[], listed: ReadonlyMap<string, Use>): UseByMachine {
  const shares = rows.flatMap(([state, nodes = '', , cpus, , , , total = '']) => {
    // A suspended job has given its processors back.
    const names = state === 'PD' || state === 'S' ? [] : decodeHostlist(nodes)
    const shareOf = (sum: number) => Math.ceil(sum / names.length) || 0
    const share = { usedSlots: shareOf(Number(cpus)), usedMemoryMiB: shareOf(totalMebibytesOf(total)) }
    return names.map((name) => [name, share] as const)
  })
  return new Map(
    Array.from(sumUse(shares), ([name, sum]) => {
      const least = (key: keyof Use) => Math.min(sum[key], listed.get(name)?.[key] ?? 0)
      return [name, { usedSlots: least('usedSlots'), usedMemoryMiB: least('usedMemoryMiB') }]
    }),
  )
}

function machineOf(line: string) {
  const [name = '', state = '', cpus = '', address = '', memory = '', usedMemory = '', features = ''] = line.split('|')
  const [used, , , slots] = cpus.split('/').map(Number)
  if (!TAKING.test(state) || used === undefined || !(slots !== undefined && slots >= 1)) return []
  const machine = {
    ...{ name, address, slots },
    // While a machine tidies up after a job, it counts as busy.
    usedSlots: state.startsWith('comp') ? Math.max(1, used) : used,
    ...(Number(memory) > 0 ? { memoryMiB: Number(memory), usedMemoryMiB: Number(usedMemory) || 0 } : {}),
    features: features === NONE || features === '' ? [] : features.split(','),
  }
  return [[name, machine] as const]
}

/**
 * Memory that a job needs in each machine. Slurm prints `--mem` and `--mem-per-cpu` alike; the sum tells them apart.
 *
 * @param total - of the whole job, such as `cpu=2,mem=2G,node=1`
 */
function memoryOf(asked: string, total: string, slots: number): Pick<WaitingJobs, 'memoryMiB'> {
  const each = mebibytesOf(asked)
  if (Number.isNaN(each)) return {}
  const nodes = Number(/\bnode=(\d+)/.exec(total)?.[1] ?? 1)
  const isPerCpu = totalMebibytesOf(total) > each * nodes
  // `--mem=0` takes all that a worker has, of any size: one whose memory is taken has no room for it.
  return { memoryMiB: Math.max(1, Math.ceil(isPerCpu ? each * slots : each)) }
}

function totalMebibytesOf(total: string): number {
  return mebibytesOf(/\bmem=([^,]+)/.exec(total)?.[1] ?? '')
}

/** @returns NaN for a text that is no size */
function mebibytesOf(text: string): number {
  const [, number, unit] = /^([\d.]+)([MGTP]?)$/.exec(text) ?? []
  return Number(number) * 1024 ** 'MGTP'.indexOf(unit || 'M')
}

/** Addresses of all machines that `SLURM_NODES` has printed, also of those that do not answer. */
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
