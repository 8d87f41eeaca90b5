import type { RemainingWork } from '../assignment/remaining-work.ts'
import type { DrainDeps } from './batch-system.ts'
import { type BatchJobs, type BatchJobsDeps, createBatchJobs } from './drain-service.ts'

/** Dependencies of `createVolumeFlush`. */
export interface VolumeFlushDeps extends Omit<BatchJobsDeps, 'name' | 'step'>, Pick<DrainDeps, 'run'> {
  mountPoints(): readonly string[]
  /** Work that may still write to the volumes. */
  readonly after: readonly Pick<RemainingWork, 'isPending'>[]
}

/**
 * Makes a drain end with flushing the machine's volumes. A cloud may cut the power of a machine that it deletes, which
 * would lose what was written in the last half minute.
 */
export function createVolumeFlush({ mountPoints, after, run, ...deps }: VolumeFlushDeps): BatchJobs {
  return createBatchJobs({
    ...deps,
    name: 'volume flush',
    async step(isDraining, signal) {
      if (!isDraining || mountPoints().length === 0) return true
      if (after.some((work) => work.isPending())) return false
      // A volume that cannot be flushed must not keep its machine from being replaced.
      await run(['sync', '--file-system', ...mountPoints()], signal)
      return true
    },
  })
}
