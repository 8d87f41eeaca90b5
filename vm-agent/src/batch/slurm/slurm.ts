import { existsSync } from 'node:fs'
import { hostname } from 'node:os'
import type { BatchSystem } from '../batch-system.ts'
import { createSlurmJobs } from './drain.ts'

/** Slurm counts as installed if this file exists. */
const SLURM_CONFIG = '/etc/slurm/slurm.conf'

/** Slurm, controlled through `squeue`, `sinfo` and `scontrol`. */
export const slurm: BatchSystem = {
  openQueue: async (deps) => (await import('./queue.ts')).createSlurmQueue(deps),
  createDrain: (deps) =>
    createSlurmJobs({
      ...deps,
      nodeName: async () => (deps.root === '/' && existsSync(SLURM_CONFIG) ? hostname().split('.')[0] : undefined),
    }),
  jobProcess: 'slurmstepd',
}
