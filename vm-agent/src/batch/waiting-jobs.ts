import { MAX_WAITING, WaitingJobs } from '@muster/clusters/autoscaler/queue-report.ts'
import { Value } from 'typebox/value'

/** Pending jobs that fit in a report. */
export interface SummedJobs {
  readonly waiting: WaitingJobs[]
  /** One sentence for the cluster's owner about the jobs that do not. Absent if there are none. */
  readonly skipped?: string
}

/**
 * Groups pending jobs by their requirements. Users choose these, so groups with values that no report allows are
 * skipped. Groups beyond the report's limit appear once earlier ones have started.
 */
export function sumWaiting(waiting: readonly WaitingJobs[]): SummedJobs {
  const kinds = new Map<string, WaitingJobs>()
  for (const one of waiting) {
    const key = JSON.stringify([
      one.slots,
      one.machines,
      one.inOneCloud,
      one.memoryMiB,
      one.gpus,
      one.needs,
      one.isExclusive,
      one.only,
      one.origin ?? one.excluded,
    ])
    kinds.set(key, { ...one, jobs: one.jobs + (kinds.get(key)?.jobs ?? 0) })
  }
  const kept: WaitingJobs[] = []
  let skipped = 0
  for (const kind of kinds.values()) {
    if (kept.length < MAX_WAITING && Value.Check(WaitingJobs, kind)) kept.push(kind)
    else skipped += 1
  }
  if (skipped === 0) return { waiting: kept }
  const reason =
    kept.length < MAX_WAITING ? 'their requirements are out of range' : `the limit is ${MAX_WAITING} groups`
  return { waiting: kept, skipped: `Skipped ${skipped} of ${kinds.size} groups of pending jobs: ${reason}.` }
}

/** Adds a sentence about skipped jobs to a report. */
export function withSkipped<T extends Pick<SummedJobs, 'skipped'>>(report: T, skipped: string | undefined): T {
  return skipped === undefined ? report : { ...report, skipped: [skipped, report.skipped ?? []].flat().join(' ') }
}
