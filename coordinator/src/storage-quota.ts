import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { ApiError, slowDown } from './http/api-error.ts'
import type { Parts } from './parts.ts'
import type { Repositories } from './store/repositories.ts'

/** Changes up to this size, and those that cannot wait, may use the first half of the disk's reserve. */
const SMALL_BYTES = 4096
const MB = 1_000_000

/** What an account has stored, and may store. */
export interface StorageUse {
  readonly usedBytes: number
  readonly quotaBytes: number
}

/** The storage of an account. */
export async function storageOf(parts: Parts, read: Repositories, accountId: string): Promise<StorageUse> {
  return { usedBytes: await read.storedBytes.kept(accountId), quotaBytes: parts.limits.storedBytesPerAccount }
}

/**
 * Refuses what would take an account above its quota or the disk into its reserve. Each change that stores something for
 * good asks here first, within its transaction.
 *
 * @param actorId - who stores it. @default the owner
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
    throw slowDown(HOUR_MS, 'This account has changed more in one day than is kept.')
  }
  const { usedBytes, quotaBytes } = await storageOf(parts, read, ownerId)
  if (usedBytes + bytes > quotaBytes) {
    if (actorId !== ownerId) throw new ApiError('quota-exceeded', 'The storage of its owner is full.')
    throw new ApiError(
      'quota-exceeded',
      `You have ${inMb(usedBytes)} of ${inMb(quotaBytes)} MB stored; this needs ${inMb(bytes)} MB more.`,
    )
  }
  requireRoom(parts, bytes)
}

/**
 * Refuses what would take the disk into its reserve, which is for deleting and signing in.
 *
 * @throws {ApiError} storage-full
 */
export function requireRoom({ store }: Pick<Parts, 'store'>, bytes: number): void {
  if (!hasRoom({ store }, bytes)) throw new ApiError('storage-full')
}

/** Whether the disk takes so much without its reserve. */
export function hasRoom({ store }: Pick<Parts, 'store'>, bytes: number, isUrgent = bytes <= SMALL_BYTES): boolean {
  const space = store.diskSpace()
  if (space === undefined) return true
  return space.freeBytes - bytes >= (isUrgent ? space.reservedBytes / 2 : space.reservedBytes)
}

function inMb(bytes: number): string {
  return (bytes / MB).toFixed(1)
}
