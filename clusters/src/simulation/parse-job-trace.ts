import { isRealTime } from '@muster/protocol/time/is-real-time.ts'
import type { Job } from './simulated-cluster.ts'

/** A parsed job trace. */
export interface JobTrace {
  /** The jobs, with times relative to the first submission. */
  readonly jobs: readonly Job[]
  /** Time of the first submission, in epoch milliseconds. */
  readonly beganAt: number
  /** The first few invalid lines, numbered from 1. */
  readonly problems: readonly { readonly line: number; readonly text: string }[]
  /** Counts of all skipped lines, by reason. */
  readonly leftOut: readonly { readonly lines: number; readonly why: string }[]
}

/** Maximum number of jobs to simulate. More would take too long. */
export const MAX_JOBS = 100_000
/** Maximum time span of a trace, and maximum run time of a job. */
const MAX_DAYS = 31
const MAX_SPAN_MS = MAX_DAYS * 86_400_000
const MAX_PROBLEMS = 5

type Column = 'submitted' | 'seconds' | 'slots' | 'memory' | 'kibPerSlot'
type Columns = readonly (Column | undefined)[]

/** Recognized column headers, including those of Slurm and HTCondor. */
const COLUMN_NAMES: Readonly<Record<string, Column>> = {
  submitted: 'submitted',
  submit: 'submitted',
  qdate: 'submitted',
  seconds: 'seconds',
  elapsedraw: 'seconds',
  remotewallclocktime: 'seconds',
  slots: 'slots',
  alloccpus: 'slots',
  reqcpus: 'slots',
  requestcpus: 'slots',
  cpus: 'slots',
  memory: 'memory',
  memorymib: 'memory',
  reqmem: 'memory',
  requestmemory: 'memory',
}
const DEFAULT_COLUMNS: Columns = ['submitted', 'seconds', 'slots', 'memory']
/** Columns of the Standard Workload Format, which is recognized by its leading `;` comment. */
const SWF_COLUMNS: Columns = [
  undefined,
  'submitted',
  undefined,
  'seconds',
  'slots',
  ...Array(4).fill(undefined),
  'kibPerSlot',
]
const MIB_BY_UNIT: Readonly<Record<string, number>> = { k: 1 / 1024, '': 1, m: 1, g: 1024, t: 1024 ** 2 }

/**
 * Parses a job trace: submit time, run time, job slots and memory of each job. Accepts a table separated by commas,
 * pipes or spaces, with or without a header, as printed by `sacct -P` and `condor_history -af`, or a file in the
 * Standard Workload Format.
 *
 * @see https://www.cs.huji.ac.il/labs/parallel/workload/swf.html
 */
export function parseJobTrace(text: string): JobTrace {
  const jobs: Job[] = []
  const problems: { line: number; text: string }[] = []
  const first = text.trimStart()
  let columns = first.startsWith(';') ? SWF_COLUMNS : DEFAULT_COLUMNS
  let isFirst = true
  let neverRan = 0
  for (const [index, raw] of text.split('\n').entries()) {
    const line = raw.trim()
    if (line === '' || line.startsWith('#') || line.startsWith(';')) continue
    const cells = line.split(/\s*[,|;]\s*|\s+/)
    const header = isFirst ? parseHeader(cells) : undefined
    isFirst = false
    if (header !== undefined) {
      columns = header
      continue
    }
    const job = readJob(cells, columns)
    if (typeof job === 'string') problems.push({ line: index + 1, text: job })
    else if (job === undefined) neverRan += 1
    else jobs.push(job)
  }
  return withinLimits(jobs, problems, neverRan)
}

function parseHeader(cells: readonly string[]): Columns | undefined {
  const columns = cells.map((cell) => COLUMN_NAMES[cell.toLowerCase()])
  return columns.includes('submitted') && columns.includes('seconds') ? columns : undefined
}

/** Parses one line. @returns the job, an error message if the line is invalid, or undefined if the job never ran */
function readJob(cells: readonly string[], columns: Columns): Job | string | undefined {
  const cellOf = (column: Column) => cells[columns.indexOf(column)] ?? ''
  const submittedAt = readTime(cellOf('submitted'))
  if (submittedAt === undefined) return `"${cellOf('submitted')}" is not a valid time`
  const seconds = Number(cellOf('seconds') || Number.NaN)
  if (!Number.isFinite(seconds)) return `"${cellOf('seconds')}" is not a valid run time in seconds`
  if (seconds <= 0) return undefined
  if (seconds * 1000 > MAX_SPAN_MS) return `${seconds} seconds exceeds the maximum run time of ${MAX_DAYS} days`
  const slots = Number(cellOf('slots') || 1)
  if (!Number.isInteger(slots) || slots < 1) return `"${cellOf('slots')}" is not a valid number of slots`
  const perSlot = Number(cellOf('kibPerSlot'))
  const memoryMiB = Math.ceil(perSlot > 0 ? (perSlot * slots) / 1024 : readMemory(cellOf('memory'), slots))
  if (!Number.isSafeInteger(memoryMiB))
    return `"${cellOf('memory') || cellOf('kibPerSlot')}" is not a valid amount of memory, such as 4096 or 4G`
  return { submittedAt, runMs: seconds * 1000, slots, ...(memoryMiB === 0 ? {} : { memoryMiB }) }
}

/**
 * Parses an amount of memory: MiB, or a number with a unit. Slurm appends `c` for per CPU, `n` for per node, and `?` if
 * unknown.
 *
 * @returns MiB; 0 if unspecified, NaN if invalid
 */
function readMemory(text: string, slots: number): number {
  if (text === '' || text === 'undefined') return 0
  const [, amount, unit = '', per] = /^(\d+(?:\.\d+)?)(?:([kmgt])(?:i?b)?)?([cn?]?)$/.exec(text.toLowerCase()) ?? []
  return Number(amount) * (MIB_BY_UNIT[unit] ?? 1) * (per === 'c' ? slots : 1)
}

/** Parses seconds or an ISO 8601 timestamp into milliseconds. */
function readTime(text: string): number | undefined {
  if (/^\d{1,11}(\.\d+)?$/.test(text)) return Number(text) * 1000
  const zoned = /Z|[+-]\d\d:?\d\d$/.test(text) ? text : `${text}Z`
  return /^\d{4}-\d{2}-\d{2}T/.test(text) && isRealTime(zoned) ? Date.parse(zoned) : undefined
}

function withinLimits(jobs: readonly Job[], problems: JobTrace['problems'], neverRan: number): JobTrace {
  const sorted = jobs.toSorted((left, right) => left.submittedAt - right.submittedAt)
  const firstSubmittedAt = sorted[0]?.submittedAt ?? 0
  const withinSpan = sorted.filter(({ submittedAt }) => submittedAt - firstSubmittedAt <= MAX_SPAN_MS)
  const kept = withinSpan.slice(0, MAX_JOBS)
  const leftOut = [
    { lines: problems.length, why: 'not a valid job' },
    { lines: neverRan, why: 'no run time' },
    { lines: jobs.length - withinSpan.length, why: `submitted more than ${MAX_DAYS} days after the first job` },
    { lines: withinSpan.length - kept.length, why: `only the first ${MAX_JOBS} jobs are simulated` },
  ]
  return {
    jobs: kept.map((job) => ({ ...job, submittedAt: job.submittedAt - firstSubmittedAt })),
    beganAt: firstSubmittedAt,
    problems: problems.slice(0, MAX_PROBLEMS),
    leftOut: leftOut.filter(({ lines }) => lines > 0),
  }
}
