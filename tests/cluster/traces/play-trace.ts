import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Job } from '../../simulation/scaling/engine/simulated-cluster.ts'
import { until } from '../../until.ts'
import type { Bed } from '../bed.ts'
import { startOrigin } from '../origin.ts'
import { startMachineLog } from './machine-log.ts'
import type { QueueCluster } from './queue-cluster.ts'
import { type JobReport, outcomeOf, type TraceOutcome } from './trace-outcome.ts'

/** Jobs that have not ended by then are lost. */
const JOBS_LIMIT_MS = 300_000
/** Workers without jobs are gone by then, or something is broken. */
const EMPTY_LIMIT_MS = 180_000
/** Prints the name that LXD's events use. Muster gives its workers other host names. */
const INSTANCE_NAME = 'curl -s --unix-socket /dev/lxd/sock lxd/1.0/meta-data | sed -n "s/^local-hostname: //p"'

/** Submits the jobs on schedule and resolves when no worker is left. */
export async function playTrace(bed: Bed, { head, onHead }: QueueCluster, jobs: readonly Job[]): Promise<TraceOutcome> {
  await using log = startMachineLog(bed)
  const reports: JobReport[] = []
  await using origin = await startOrigin(bed.control.address, (path) => {
    const report = decodeReport(path)
    if (report !== undefined) reports.push(report)
  })
  const startedAt = systemClock.now()
  await onHead(submission(jobs, origin.url))
  const areDone = () => new Set(reports.flatMap(({ kind, job }) => (kind === 'done' ? [job] : []))).size === jobs.length
  await until('the last job', () => areDone() || undefined, { timeoutMs: JOBS_LIMIT_MS }).catch(() => undefined)
  const workers = () => log.machines().filter(({ name }) => name !== head)
  await until(
    'the last worker to leave',
    () => workers().every(({ deletedAt }) => deletedAt !== undefined) || undefined,
    { timeoutMs: EMPTY_LIMIT_MS, everyMs: 200 },
  )
  return outcomeOf(jobs, startedAt, reports, workers())
}

/** A shell script that submits each job in time, and waits until all are submitted. */
function submission(jobs: readonly Job[], url: string): string {
  const lines = jobs.map(({ submittedAt, runMs }, job) => {
    const sendReport = (kind: JobReport['kind']) =>
      `curl --silent --fail --retry 20 --retry-delay 1 --retry-all-errors --output /dev/null ${url}/${kind}/${job}/$(${INSTANCE_NAME})`
    const script = `${sendReport('begun')} && sleep ${runMs / 1000} && ${sendReport('done')}`
    return `(sleep ${submittedAt / 1000}; sbatch --output=/dev/null --wrap='${script}') &`
  })
  return [...lines, 'wait'].join('\n')
}

function decodeReport(path: string): JobReport | undefined {
  const [, kind, job, machine = ''] = path.split('/')
  if (kind !== 'begun' && kind !== 'done') return undefined
  return { kind, job: Number(job), machine, at: systemClock.now() }
}
