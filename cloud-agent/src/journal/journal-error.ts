import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why the journal cannot be opened. Problems with its content are a `StoredDataError`.
 * - `in-use`: another process has it open
 * - `unusable`: the file cannot be opened
 */
export type JournalErrorCode = 'in-use' | 'unusable'

/** The journal cannot be used, so the agent must not launch machines (exit code 78). */
export class JournalError extends CodedError<JournalErrorCode> {}

/** How to recover from a damaged journal. */
export const JOURNAL_RECOVERY =
  "Restore it from a backup, or review this agent's machines in the cloud and start with a new state folder."
