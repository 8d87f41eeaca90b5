import { MAX_WAITING, type WaitingJobs } from '@muster/clusters/autoscaler/queue-report.ts'

/**
 * Groups pending jobs by their requirements. Groups beyond the report's limit appear once earlier ones have started.
 */
export function sumWaiting(waiting: readonly WaitingJobs[]): WaitingJobs[] {
  const kinds = new Map<string, WaitingJobs>()
  for (const one of waiting) {
    const key = JSON.stringify([one.slots, one.machines, one.memoryMiB, one.needs])
    kinds.set(key, { ...one, jobs: one.jobs + (kinds.get(key)?.jobs ?? 0) })
  }
  return [...kinds.values()].slice(0, MAX_WAITING)
}
