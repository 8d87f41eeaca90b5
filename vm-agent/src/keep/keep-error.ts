import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why folders are not copied or not restored: `too-large` their files, or too many of them · `changing` they never
 * stayed the same while they were read · `wrong-type` something else than a folder is there · `damaged` the copy is
 * none, or was sealed with another key · `unreadable`, `unwritable` what the system says
 */
export type KeepErrorCode = 'too-large' | 'changing' | 'wrong-type' | 'damaged' | 'unreadable' | 'unwritable'

/** A problem with kept folders, for the owner of the cluster. */
export class KeepError extends CodedError<KeepErrorCode> {}
