import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why the store cannot be used.
 *
 * - `too-old`: it was written by a version before 0.4.0
 * - `too-new`: it was written by a newer version
 * - `unusable`: it cannot be opened, read or written
 * - `not-empty`: a restore would overwrite data
 * - `damaged`: it is corrupt or incomplete, or a backup's checksum is wrong
 * - `in-use`: another coordinator is using the folder
 */
export type StoreErrorCode = 'too-old' | 'too-new' | 'unusable' | 'not-empty' | 'damaged' | 'in-use'

/** A store that cannot be used; exit code 78 (`too-old`, `too-new`), 65 (`damaged`), 75 (`in-use`), else 70. */
export class StoreError extends CodedError<StoreErrorCode> {}

/** The error for a store that is corrupt or incomplete. @param name - the store, as messages call it */
export function damagedStore(name: string, problem: string, cause?: unknown): StoreError {
  return new StoreError('damaged', `${name} is damaged: ${problem}`, {
    cause,
    hint: 'Restore the latest backup into a new folder or database. This one was not changed.',
  })
}
