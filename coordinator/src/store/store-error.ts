import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why the store cannot be used.
 *
 * - `too-new`: it was written by a newer version
 * - `not-migrated`: it has pending migrations
 * - `unusable`: it cannot be opened, read or written
 * - `not-empty`: a restore would overwrite data
 * - `damaged`: a backup's checksum or content is wrong
 * - `in-use`: another coordinator is using the folder
 */
export type StoreErrorCode = 'too-new' | 'not-migrated' | 'unusable' | 'not-empty' | 'damaged' | 'in-use'

/** A store that cannot be used; exit code 78 (`too-new`, `not-migrated`), 65 (`damaged`), 75 (`in-use`), else 70. */
export class StoreError extends CodedError<StoreErrorCode> {}
