import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why an operation on the user's computer failed.
 * - `usage`: the request cannot be carried out as it is
 * - `bad-file`: a file cannot be read or written
 * - `bad-credentials-file`: a file with secrets is readable by others
 * - `not-found`: a resource or a program is missing
 * - `not-allowed`: this computer lacks access
 * - `not-removed`: a cloud still has something that was to be deleted
 * - `vm-failed`, `apply-failed`: a local VM did not start, or did not apply its context
 */
export type OperationErrorCode =
  | 'usage'
  | 'bad-file'
  | 'bad-credentials-file'
  | 'not-found'
  | 'not-allowed'
  | 'not-removed'
  | 'vm-failed'
  | 'apply-failed'

/** An expected failure in a package that the CLI uses. The CLI reports it like one of its own. */
export class OperationError extends CodedError<OperationErrorCode> {}
