import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why the agent of this machine did not answer.
 *
 * `no-agent` none runs · `not-ready` it runs, and does not listen · `other-version` it is of another version than the
 * command · `not-permitted` it answers its own user only · `busy` it has too many clients
 */
export type AskErrorCode = 'no-agent' | 'not-ready' | 'other-version' | 'not-permitted' | 'busy'

/** The agent of this machine did not answer. */
export class AskError extends CodedError<AskErrorCode> {}

/** The agent refused a question; `code` is that of its own error. */
export class RefusedError extends CodedError<string> {}
