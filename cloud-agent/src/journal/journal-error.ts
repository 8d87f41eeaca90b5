import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why the journal cannot be used.
 * - `damaged`: it is corrupt, beyond an incomplete last write
 * - `in-use`: another process has it open
 * - `newer`: a newer version of the agent wrote it
 * - `unusable`: the file cannot be opened
 */
export type JournalErrorCode = 'damaged' | 'in-use' | 'newer' | 'unusable'

/** The journal cannot be used, so the agent must not launch machines (exit code 78). */
export class JournalError extends CodedError<JournalErrorCode> {}
