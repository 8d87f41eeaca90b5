import { printable } from '@muster/protocol/encoding/printable.ts'
import { type ListedJob, MAX_JOB_TEXT, MAX_LISTED_JOBS, type QueueNotice } from '@muster/protocol/wire/clusters/jobs.ts'
import { parsePendingReason } from '../queue/pending-reasons.ts'

/**
 * Parses a job's ID, user, state, times of submission and start in epoch seconds, machines and reason. They are in
 * Slurm's terms, also for HTCondor. Undefined if the state is malformed.
 */
export function parseListedJob(fields: readonly string[]): ListedJob | undefined {
  const [id = '', user = '', state = '', submitted, started, where = '', reason = ''] = fields.map((field) =>
    printable(field).slice(0, MAX_JOB_TEXT),
  )
  const isPending = state === 'PENDING'
  // HTCondor's users can overwrite these times, which must not hide a job.
  const times = isPending ? [submitted, started] : [started, submitted]
  const seconds = times.find((time = '') => /^\d{1,10}$/.test(time)) ?? 0
  if (!/^[A-Z_]+$/.test(state)) return undefined
  const job = { id, user, state: state.toLowerCase(), since: new Date(Number(seconds) * 1000).toISOString() }
  if (!isPending) return { ...job, where, reason: '' }
  // Of an unknown reason, only the start is passed on, because it can be a message with a path.
  return { ...job, where: '', reason: parsePendingReason(reason) ?? /^[A-Za-z ]*/.exec(reason)?.[0] ?? '' }
}

/** Takes jobs from each user and state in turn, so that a sweep hides nobody. They keep their order, with the pending ones last. */
export function selectJobs<Job extends ListedJob>(jobs: readonly Job[]): Job[] {
  const groups = [...Map.groupBy(jobs, ({ user, state }) => `${user} ${state}`).values()]
  const turns = Array.from({ length: MAX_LISTED_JOBS }, (_, turn) => groups.flatMap((group) => group[turn] ?? []))
  const chosen = new Set(turns.flat().slice(0, MAX_LISTED_JOBS))
  const rank = ({ state }: Job) => Number(state === 'pending')
  return jobs.filter((job) => chosen.has(job)).sort((left, right) => rank(left) - rank(right))
}

/** Formats a notice about the queue as a sentence. */
export function formatQueueNotice({ message, job }: QueueNotice): string {
  const sentence = `${message.charAt(0).toUpperCase()}${message.slice(1).replace(/\.?$/, '.')}`
  return printable(job === undefined ? sentence : `${sentence} See job ${job}.`)
}
