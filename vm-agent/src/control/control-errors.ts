import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why a request to the local agent failed.
 * - `no-agent`: it is not running
 * - `not-ready`: it is running but not listening
 * - `other-version`: its version differs from the command's
 * - `not-permitted`: the caller is not the agent's user
 * - `busy`: it has too many clients
 */
export type AgentConnectionErrorCode = 'no-agent' | 'not-ready' | 'other-version' | 'not-permitted' | 'busy'

/** The local agent could not be reached. */
export class AgentConnectionError extends CodedError<AgentConnectionErrorCode> {}

/** The agent rejected a request. `code` is the agent's own error code. */
export class RefusedError extends CodedError<string> {}
