import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { UsageByPerson } from '@muster/protocol/wire/clusters/jobs.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { QueueDeps } from '../batch-system.ts'
import { sumUsage } from '../job-details.ts'

/**
 * Reads this month's usage. Listing a month of jobs could fill the head's memory, so it takes Slurm's hourly sums, and
 * lists only the jobs of the last hours, which may not be in those yet.
 *
 * @throws {QueueError} no-queue
 */
export async function readSlurmUsage(
  { clock, run }: Pick<QueueDeps, 'clock' | 'run'>,
  signal: AbortSignal,
): Promise<UsageByPerson> {
  const now = clock.now()
  const month = isoTime(now).slice(0, 7)
  const start = `${month}-01T00:00:00`
  const lastHour = isoTime(now - (now % HOUR_MS) - HOUR_MS).slice(0, start.length)
  const boundary = lastHour > start ? lastHour : start
  const query = (program: string, args: string) =>
    run([program, '--noheader', '--parsable2', ...args.split(' ')], signal, { environment: { TZ: 'UTC' } })
  const report = `-t seconds cluster UserUtilizationByAccount start=${start} end=${boundary} format=Login,Used`
  const earlier = boundary === start ? '' : await query('sreport', report)
  // A requeued job has one record for each attempt.
  const recent = await query(
    'sacct',
    `--allusers --allocations --duplicates --truncate --starttime=${boundary} --endtime=now --format=User,CPUTimeRAW`,
  )
  return sumUsage(month, `${earlier}\n${recent}`)
}
