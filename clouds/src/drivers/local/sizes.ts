import type { Flavor } from '../../cloud/cloud.ts'
import type { LocalSettings } from './local-settings.ts'

/** The size of a computer, a machine or a quota. */
export interface Size {
  readonly cpus: number
  readonly memoryMiB: number
}

/** The smallest flavor, which is enough for a head. */
export const SMALLEST_MACHINE: Size = { cpus: 1, memoryMiB: 2048 }
/** Machines leave the user's own programs a quarter of the memory, and at least this much. */
const MIN_RESERVED_MIB = 3072

/** What all machines together may use. There is one CPU more than the computer has, because a head is mostly idle. */
export function totalQuota(computer: Size, { cpus, memory_gib }: Pick<LocalSettings, 'cpus' | 'memory_gib'>): Size {
  const usableMiB = computer.memoryMiB - Math.max(MIN_RESERVED_MIB, computer.memoryMiB / 4)
  return {
    cpus: cpus ?? computer.cpus + 1,
    memoryMiB: (memory_gib ?? Math.max(0, Math.floor(usableMiB / 1024))) * 1024,
  }
}

/** What is left of a quota. Stopped machines count, so that they can always start again. */
export function remainingQuota(total: Size, machines: readonly Size[]): Size {
  const left = (key: keyof Size) => Math.max(0, total[key] - machines.reduce((sum, machine) => sum + machine[key], 0))
  return { cpus: left('cpus'), memoryMiB: left('memoryMiB') }
}

/** The flavors that fit into a computer, in powers of two. `c2-m4` has 2 CPUs and 4 GiB. */
export function flavorsFor(computer: Size): readonly Flavor[] {
  return doublings(SMALLEST_MACHINE.cpus, computer.cpus).flatMap((cpus) =>
    doublings(SMALLEST_MACHINE.memoryMiB, computer.memoryMiB).map((memoryMiB) => {
      const id = `c${cpus}-m${memoryMiB / 1024}`
      return { id, name: id, cpus, memoryMiB, diskGiB: undefined, tags: [], price: undefined }
    }),
  )
}

function doublings(first: number, max: number): readonly number[] {
  return first * 2 > max ? [first] : [first, ...doublings(first * 2, max)]
}
