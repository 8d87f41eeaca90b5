import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why the journal cannot be used: `damaged` something else than an unfinished write at its end is wrong · `in-use` another
 * agent has it open · `newer` a newer version has written it · `unusable` the system refuses the file
 */
export type JournalErrorCode = 'damaged' | 'in-use' | 'newer' | 'unusable'

/** A journal without which no machine may be asked for; exit code 78. */
export class JournalError extends CodedError<JournalErrorCode> {}
