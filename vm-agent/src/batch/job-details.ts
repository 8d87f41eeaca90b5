import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { parseListedJob, selectJobs } from '@muster/clusters/overview/job-list.ts'
import {
  type JobDetails,
  type JobList,
  MAX_LISTED_PEOPLE,
  type UsageByPerson,
} from '@muster/protocol/wire/clusters/jobs.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { QueueDeps } from './batch-system.ts'
import { QueueError } from './queue-program.ts'

/** Returns what the Overview shows of the jobs. Rejects only with the signal's reason. @param totals - of the last poll */
export type DescribeJobs = (totals: QueueReport['totals'], signal: AbortSignal) => Promise<JobDetails>

/** Each pause is at least this multiple of the time that the last query took, so a long queue is read less often. */
const PAUSE_FACTOR = 50
const MIN_USAGE_PAUSE_MS = 60_000

/**
 * Creates a reader of the job list and the usage. Scaling waits for the list, but never for the accounting database.
 *
 * @param command - prints the fields of `parseListedJob`, separated by tabs
 */
export function createJobDescriber(
  { clock, log, run }: QueueDeps,
  command: readonly string[],
  readUsage: (signal: AbortSignal) => Promise<UsageByPerson>,
): DescribeJobs {
  let list: JobList | undefined
  let usage: UsageByPerson | undefined
  const dueAt = { list: Number.NEGATIVE_INFINITY, usage: Number.NEGATIVE_INFINITY }

  async function whenDue(part: keyof typeof dueAt, minPauseMs: number, read: () => Promise<void>): Promise<void> {
    const startedAt = clock.monotonic()
    if (startedAt < dueAt[part]) return
    dueAt[part] = Number.POSITIVE_INFINITY
    try {
      await read()
    } catch (error) {
      if (!(error instanceof QueueError)) throw error
      log.debug({ error, part }, 'cannot read the details of the jobs')
    } finally {
      dueAt[part] = startedAt + Math.max(minPauseMs, PAUSE_FACTOR * (clock.monotonic() - startedAt))
    }
  }

  return async (totals, signal) => {
    whenDue('usage', MIN_USAGE_PAUSE_MS, async () => {
      usage = await readUsage(signal)
    }).catch((error: unknown) => {
      if (!signal.aborted) throw error
    })
    if (totals?.running === 0 && totals.pending === 0) list = undefined
    else
      await whenDue('list', 0, async () => {
        list = undefined
        const text = await run(command, signal, { onPartial: () => undefined })
        const all = text.split('\n').flatMap((line) => parseListedJob(line.split('\t')) ?? [])
        const jobs = selectJobs(all)
        list = { jobs, more: all.length - jobs.length }
      })
    return withoutUndefined({ list, usage })
  }
}

/** Adds up lines of the form `USER|CORE_SECONDS`, and skips all others. */
export function sumUsage(month: string, text: string): UsageByPerson {
  const sums = new Map<string, number>()
  for (const [, user = '', seconds] of text.matchAll(/^([\w.-]{1,32})\|([1-9]\d{0,11})$/gm))
    sums.set(user, Math.min((sums.get(user) ?? 0) + Number(seconds), Number.MAX_SAFE_INTEGER))
  const people = Array.from(sums, ([user, coreSeconds]) => ({ user, coreSeconds }))
  return {
    month,
    people: people.sort((left, right) => right.coreSeconds - left.coreSeconds).slice(0, MAX_LISTED_PEOPLE),
  }
}
