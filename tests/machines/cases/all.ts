import { bootstrap } from './bootstrap.ts'
import type { MachineCase } from './case.ts'
import { powerCut } from './power-cut.ts'
import { rebootAndClone } from './reboot-and-clone.ts'
import { userData } from './user-data.ts'

/** All cases, in the order of their keys. */
export const CASES: readonly MachineCase[] = [bootstrap, userData, rebootAndClone, powerCut]
