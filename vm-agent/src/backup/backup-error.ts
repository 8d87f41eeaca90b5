import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why a backup or restore failed.
 * - `too-large`: the files are too large or too many
 * - `changing`: the files kept changing while being read
 * - `wrong-type`: the path is not a folder
 * - `damaged`: the backup is invalid or was encrypted with another key
 * - `unreadable`, `unwritable`: a file system error
 */
export type BackupErrorCode = 'too-large' | 'changing' | 'wrong-type' | 'damaged' | 'unreadable' | 'unwritable'

/** A backup or restore failure, reported to the cluster's owner. */
export class BackupError extends CodedError<BackupErrorCode> {}
