import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { ApiError, slowDown } from './http/errors/api-error.ts'
import type { Parts } from './parts.ts'
import type { Repositories } from './store/repositories.ts'

/** Writes up to this size, and urgent ones, can use the first half of the disk reserve. */
const SMALL_BYTES = 4096
const MB = 1_000_000

/** An account's storage usage and quota. */
export interface StorageUse {
  readonly usedBytes: number
  readonly quotaBytes: number
}

/** Returns an account's storage usage and quota. */
export async function storageOf(parts: Parts, read: Repositories, accountId: string): Promise<StorageUse> {
  return { usedBytes: await read.storedBytes.kept(accountId), quotaBytes: parts.limits.storedBytesPerAccount }
}

/**
 * Rejects a write that would exceed the account's quota or use the disk reserve. Every write of permanent data calls
 * this first, in its transaction.
 *
 * @param actorId - the account that writes. @default the owner
 * @throws {ApiError} quota-exceeded, storage-full, slow-down
 */
export async function requireStorage(
  parts: Parts,
  read: Repositories,
  ownerId: string,
  bytes: number,
  actorId = ownerId,
) {
  if ((await read.replies.count(actorId)) >= parts.limits.keyedChangesPerDay) {
    throw slowDown(HOUR_MS, 'This account has reached its daily limit of changes.')
  }
  const { usedBytes, quotaBytes } = await storageOf(parts, read, ownerId)
  if (usedBytes + bytes > quotaBytes) {
    if (actorId !== ownerId) throw new ApiError('quota-exceeded', 'The owner’s storage is full.')
    throw new ApiError(
      'quota-exceeded',
      `You are using ${inMb(usedBytes)} of ${inMb(quotaBytes)} MB; this needs ${inMb(bytes)} MB more.`,
    )
  }
  requireDiskSpace(parts, bytes)
}

/**
 * Rejects a write that would use the disk reserve, which is for deletions and sign-ins.
 *
 * @throws {ApiError} storage-full
 */
export function requireDiskSpace({ store }: Pick<Parts, 'store'>, bytes: number): void {
  if (!hasDiskSpace({ store }, bytes)) throw new ApiError('storage-full')
}

/** Whether the disk has space for this many bytes outside its reserve. */
export function hasDiskSpace({ store }: Pick<Parts, 'store'>, bytes: number, isUrgent = bytes <= SMALL_BYTES): boolean {
  const space = store.diskSpace()
  if (space === undefined) return true
  return space.freeBytes - bytes >= (isUrgent ? space.reservedBytes / 2 : space.reservedBytes)
}

function inMb(bytes: number): string {
  return (bytes / MB).toFixed(1)
}
