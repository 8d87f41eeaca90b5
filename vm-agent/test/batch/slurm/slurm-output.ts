import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { JOB_FIELDS } from '../../../src/batch/slurm/parse-jobs.ts'

export type JobFields = Partial<Record<keyof typeof JOB_FIELDS, string | number>>

const PLAIN_JOB: JobFields = {
  state: 'PENDING',
  id: 1,
  cpus: 1,
  nodes: 1,
  reason: 'None',
  sharing: 'OK',
  user: 2002,
  association: 5,
  qos: 'normal',
  partitions: 'main',
  reservation: '(null)',
  constraint: '(null)',
}

/** Formats a line of `SLURM_JOBS`. */
export function jobLine(fields: JobFields = {}): string {
  const job: Record<string, unknown> = { ...PLAIN_JOB, ...fields }
  return `${Object.keys(JOB_FIELDS)
    .map((name) => job[name] ?? '')
    .join('|')}\n`
}

/** The waiting jobs of a report, without their digests. */
export function requestsIn({ waiting }: QueueReport) {
  return waiting.map(({ origin, ...request }) => request)
}
