import { rmSync, statfsSync, statSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'

const MIB = 1024 * 1024
/** Disk space reserved so that deletions and sign-ins keep working; a quarter of the disk if that is less. */
const MAX_RESERVED_BYTES = 50 * MIB
/**
 * Size of the ballast file, which is deleted when other programs fill the disk; a sixteenth of the disk if that is
 * less.
 */
const MAX_BALLAST_BYTES = 8 * MIB
/** Minimum free space that a transaction needs for its journal. */
const MIN_FREE_BYTES = 4 * MIB
const BALLAST = 'reserve'

/** The free space on a disk. */
export interface DiskSpace {
  readonly freeBytes: number
  /** The part of the free space that is reserved for deletions, sign-ins and small writes. */
  readonly reservedBytes: number
}

/** Keeps enough space on the data folder's disk for the deletions that would free it up. */
export interface DiskReserve {
  diskSpace(): DiskSpace
  /** Deletes the ballast file if the disk is full. Called before each write; takes microseconds. */
  spend(): void
  /** Recreates the ballast file when there is space for it. */
  refill(): Promise<void>
}

/** Creates the reserve of a data folder; nothing is written yet. */
export function createDiskReserve(folder: string): DiskReserve {
  const ballast = join(folder, BALLAST)
  let isAllocated: boolean | undefined

  const check = () => {
    const { bavail, blocks, bsize } = statfsSync(folder)
    const totalBytes = blocks * bsize
    return {
      freeBytes: bavail * bsize,
      reservedBytes: Math.min(MAX_RESERVED_BYTES, Math.floor(totalBytes / 4)),
      ballastBytes: Math.min(MAX_BALLAST_BYTES, Math.floor(totalBytes / 16)),
    }
  }

  return {
    diskSpace: check,
    spend() {
      if (isAllocated === false || check().freeBytes >= MIN_FREE_BYTES) return
      rmSync(ballast, { force: true })
      isAllocated = false
    },
    async refill() {
      const { freeBytes, reservedBytes, ballastBytes } = check()
      // Another command may have deleted it, or a crash may have left it incomplete.
      const allocatedBytes = statSync(ballast, { throwIfNoEntry: false })?.size ?? 0
      isAllocated = allocatedBytes > 0
      if (allocatedBytes >= ballastBytes || freeBytes < reservedBytes + ballastBytes) return
      // Write real data: a sparse file would reserve no space.
      await writeFile(ballast, new Uint8Array(ballastBytes), { mode: 0o600 })
      isAllocated = true
    },
  }
}
