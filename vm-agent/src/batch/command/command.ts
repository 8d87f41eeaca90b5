import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { BatchSystem } from '../batch-system.ts'
import { createProgramJobs, DRAIN_PROGRAM } from './drain.ts'

/** Any other batch system, through two programs that the owner supplies: `demand.command` and `DRAIN_PROGRAM`. */
export const command: BatchSystem = {
  openQueue: async (deps) => (await import('./queue.ts')).createCommandQueue(deps),
  createDrain(deps) {
    const program = join(deps.root, DRAIN_PROGRAM)
    // The program is not chrooted, so a tree's program may run only if a cloud agent created that machine.
    const isAllowed = () => deps.root === '/' || deps.isAssigned()
    return createProgramJobs({
      ...deps,
      drainProgram: () => (isAllowed() && existsSync(program) ? program : undefined),
    })
  },
}
