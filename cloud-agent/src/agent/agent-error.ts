import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why the agent does not do what it was asked for.
 *
 * `no-token` none was given · `token-refused` the coordinator does not take it · `not-enrolled` it serves no cloud yet
 * · `no-key` the key with which it has enrolled is missing · `replaced` the cloud has another agent now, or was removed
 * · `not-ready` the running agent does not answer
 */
export type AgentErrorCode = 'no-token' | 'token-refused' | 'not-enrolled' | 'no-key' | 'replaced' | 'not-ready'

/** A failure that the owner of the cloud can set right; `EXIT_BY_CODE` has its exit code. */
export class AgentError extends CodedError<AgentErrorCode> {}
