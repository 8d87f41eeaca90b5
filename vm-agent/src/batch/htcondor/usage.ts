import type { UsageByPerson } from '@muster/protocol/wire/clusters/jobs.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { QueueDeps } from '../batch-system.ts'
import { sumUsage } from '../job-details.ts'
import { asInteger } from './parse-jobs-and-slots.ts'
import { ON_WORKERS } from './queue-report.ts'

/**
 * Reads this month's usage from the jobs that HTCondor still has. The sums of `condor_userprio` are not by month, and
 * a job can choose whose sum it adds to.
 *
 * @throws {QueueError} no-queue
 */
export async function readCondorUsage(
  { clock, run }: Pick<QueueDeps, 'clock' | 'run'>,
  signal: AbortSignal,
): Promise<UsageByPerson> {
  const month = isoTime(clock.now()).slice(0, 7)
  const now = Math.floor(clock.now() / 1000)
  // RemoteWallClockTime has only the attempts that have ended.
  const total = `RemoteWallClockTime + (JobStatus == 2 ? ${now} - (ShadowBday ?: ${now}) : 0)`
  const seconds = `min({${total}, (JobStatus == 2 ? ${now} : EnteredCurrentStatus) - ${Date.parse(month) / 1000}})`
  const line = `strcat(Owner, "|", ${asInteger(`${seconds} * (CpusProvisioned ?: RequestCpus) * (MaxHosts ?: 1)`)})`
  // With -completedsince, one forged date would hide all earlier jobs.
  const query = ['-constraint', `member(JobUniverse, {${[...ON_WORKERS]}}) && ${seconds} > 0`, '-autoformat', line]
  // In this order, a job that ends in between is not counted twice.
  const ended = await run(['condor_history', ...query], signal)
  return sumUsage(month, `${ended}\n${await run(['condor_q', '-allusers', ...query], signal)}`)
}
