import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { DrainDeps } from './batch-system.ts'
import { createBatchJobs } from './drain-service.ts'

/** Dependencies of `createRequeueService`. */
export interface RequeueDeps extends Pick<DrainDeps, 'clock' | 'log' | 'run' | 'changed'> {
  /** When the jobs must leave this machine, in epoch milliseconds. Infinite if its end has not been announced. */
  requeueAt(): number
  /** The requeue scripts of the batch systems that are set up here. */
  scripts(): readonly string[]
}

/** Signals and requeues a worker's jobs shortly before its announced end, because the cloud may simply cut the power. */
export function createRequeueService({ clock, log, run, changed, requeueAt, scripts }: RequeueDeps): Service {
  return createBatchJobs({
    name: 'requeue',
    clock,
    changed,
    isDraining: () => Number.isFinite(requeueAt()),
    async step(isAnnounced, signal) {
      if (!isAnnounced) return true
      if (clock.now() < requeueAt()) return false
      for (const script of scripts()) {
        log.warn({}, 'requeuing the jobs, because this machine is about to be deleted')
        if ((await run(['sh', script], signal)) === undefined) return false
      }
      return true
    },
  }).service
}
