import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { request } from '../cluster/connection.ts'
import type { Connection } from '../cluster/connection-types.ts'
import { endOf } from '../cluster/job-status.ts'
import type { ResultOf } from '../cluster/requests.ts'
import { formatMemory, parseWorkerSize, type WorkerSize } from '../cluster/resources.ts'
import type { Run } from '../cluster/runs.ts'
import type { JobsDeps } from '../deps.ts'

/** What a job used. For a sweep: the longest and the largest task, and the CPU use of the average one. */
export interface Usage {
  readonly seconds: number
  /** Undefined if the job started processes that nothing has measured. */
  readonly used?: { readonly cpus: number; readonly peakMiB: number } | undefined
  /** The memory is 0 where the cluster does not allocate it. */
  readonly requested: { readonly cpus: number; readonly memoryMiB: number }
}

/** A task of a sweep that has not completed. */
export interface FailedTask {
  readonly index: number
  readonly name: string
  readonly state: string
  readonly exitCode: number | undefined
  /** Completes "NAME …". */
  readonly message: string
  readonly hint: string | undefined
}

/** What the cluster knows about a run that has ended. All but the usage is reported only after a failure. */
export interface Summary {
  readonly usage: Usage | undefined
  /** Whether it has requested a GPU, and none of its processes was seen to use one. */
  readonly hasUnusedGpu: boolean
  readonly failed: readonly FailedTask[]
  /** The jobs that it has submitted and that have failed. */
  readonly failedChildren: readonly Readonly<Record<'job' | 'state', string>>[]
  /** The end of the output: the job's, or that of the first failed `task`. */
  readonly log: { readonly text: string; readonly task: string }
  readonly isManaged: boolean
  readonly workers: readonly WorkerSize[]
}

/** Reads the summary of a run that has ended. */
export async function readSummary(deps: JobsDeps, connection: Connection, run: Run): Promise<Summary> {
  const { usage, failed, log, workers, ...others } = await request(deps, connection, 'summarize', { name: run.name })
  return {
    ...others,
    usage: usage ?? undefined,
    failed: failed.map(explainTask),
    log: { text: log.text, task: safeName(log.task) },
    workers: workers.map(parseWorkerSize),
  }
}

/** A name goes into commands that the user may paste. */
const safeName = (name: string) => printable(name.slice(0, 100)).replaceAll(/[^\p{L}\p{M}\p{N}_.=-]/gu, '_')

function explainTask({ index, name, state, code }: ResultOf<'summarize'>['failed'][number]): FailedTask {
  const end =
    state === 'FAILED' && code === null
      ? undefined
      : endOf({ state, node: '', reason: '', ...(code !== null && { code }) })
  const message = end?.message ?? (state === 'NOT_STARTED' ? 'did not start' : 'was killed')
  return { index, name: safeName(name), state: safeName(state), exitCode: end?.exitCode, message, hint: end?.hint }
}

/** Formats what was used against what was requested. @param limitMinutes - the --time */
export function formatUsage({ seconds, used, requested }: Usage, isSweep: boolean, limitMinutes?: number): string {
  const limit = limitMinutes === undefined ? '' : ` of ${formatDuration(limitMinutes * 60_000)}`
  const time = `${isSweep ? 'Longest task' : 'Time'} ${seconds < 10 ? `${seconds.toFixed(1)} s` : formatDuration(seconds * 1000)}${limit}`
  const cpus = formatCount(requested.cpus, 'CPU')
  if (used === undefined) return `${time} on ${cpus}. Slurm has not recorded the memory and CPU use of its steps.`
  const memory = `${formatMemory(used.peakMiB)}${requested.memoryMiB > 0 ? ` of ${formatMemory(requested.memoryMiB)}` : ''}`
  return `${time}, peak memory ${memory}, ${used.cpus.toFixed(1)} of ${cpus} busy.`
}

/** The least memory that a hint suggests. A job that dies within its first megabytes does not show what it needs. */
const MIN_SUGGESTED_MIB = 512

/** Returns the next step for a job that needs more memory, within what the workers have. */
export function memoryHint({ usage, workers }: Pick<Summary, 'usage' | 'workers'>): string {
  const had = usage?.requested.memoryMiB ?? 0
  const largest = workers.length === 0 ? Number.POSITIVE_INFINITY : Math.max(...workers.map((one) => one.memoryMiB))
  if (had > 0.9 * largest)
    return `No worker has more than ${formatMemory(largest)}. Add a larger flavor to the cluster's definition, and run "muster up".`
  const doubled = 2 * Math.max(had, usage?.used?.peakMiB ?? 0)
  const more = Math.min(largest, doubled > 0 ? Math.max(doubled, MIN_SUGGESTED_MIB) : largest)
  return `Run it again with more memory${Number.isFinite(more) ? `, such as --memory ${formatMemory(more)}` : ': see --memory'}.`
}
