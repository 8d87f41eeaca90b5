import { join } from 'node:path'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { type StateLock, type StateLockOptions, takeStateLock } from '@muster/runtime/lifecycle/state-lock.ts'
import { ApplyError, toApplyError } from '../apply-error.ts'

/** Name of the lock file in the state directory. */
export const APPLY_LOCK = 'apply.lock'

/**
 * Takes the lock that allows only one apply, rollback or recovery at a time.
 * @throws {ApplyError} locked, not-permitted, disk-full, write-failed; the signal's reason
 */
export function takeApplyLock(
  stateDirectory: string,
  options: Omit<StateLockOptions, 'file' | 'lockedError'>,
): Promise<StateLock> {
  return takeLock(stateDirectory, { ...options, file: APPLY_LOCK, lockedError })
}

/**
 * Takes a lock in the state directory.
 * @throws the error from `lockedError`; {ApplyError} not-permitted, disk-full, write-failed; the signal's reason
 */
export async function takeLock(stateDirectory: string, options: StateLockOptions): Promise<StateLock> {
  try {
    return await takeStateLock(stateDirectory, options)
  } catch (error) {
    if (error instanceof CodedError || error === options.signal?.reason) throw error
    throw toApplyError(error, join(stateDirectory, options.file), 'opened')
  }
}

function lockedError(holder: string): ApplyError {
  return new ApplyError('locked', `another apply is in progress: ${holder} holds the lock`, {
    hint: 'Wait for it to finish, or pass --wait SECONDS.',
  })
}
