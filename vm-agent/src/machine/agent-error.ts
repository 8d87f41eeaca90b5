import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why the agent or one of its commands failed.
 * - `state-unusable`: the state directory cannot be read or written
 * - `already-paired`: unpairing was not confirmed
 * - `not-paired`: the command requires an owner
 * - `had-context`: a PIN requested from the web UI was used after a context was applied
 * - `pin-pausing`: PINs are paused after wrong attempts
 * - `no-coordinator`: there is no coordinator to pair with
 * - `other-account`: a client PIN was used by an account other than the owner's
 * - `console-unusable`: the console device cannot be written
 * - `already-running`: another agent uses this state directory
 */
export type AgentErrorCode =
  | 'state-unusable'
  | 'already-paired'
  | 'not-paired'
  | 'had-context'
  | 'pin-pausing'
  | 'no-coordinator'
  | 'other-account'
  | 'console-unusable'
  | 'already-running'

/** An agent failure. Commands derive their exit code from `code`. */
export class AgentError extends CodedError<AgentErrorCode> {}
