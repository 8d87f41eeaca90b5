import type { DrainingFile } from '../../src/batch/draining-file.ts'

/** A `DrainingFile` in memory. @param disk - what outlives the agent */
export function createMemoryDrainingFile(disk = { isDraining: false }): DrainingFile {
  return { wasSet: disk.isDraining, set: async (isDraining) => void Object.assign(disk, { isDraining }) }
}
