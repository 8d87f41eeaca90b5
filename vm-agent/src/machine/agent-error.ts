import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why the agent cannot run.
 *
 * `state-damaged` a file of the state directory is not what the agent wrote · `state-unusable` the state directory
 * cannot be read or written · `already-paired` a command would end a pairing and was not confirmed · `not-paired` a
 * command is for machines that have an owner · `no-coordinator` the machine has none to be paired at · `had-context` a
 * PIN that a page asked for came too late · `other-account` somebody of another account than the owner's has used a PIN
 * · `console-unusable` the console device cannot be written · `already-running` another agent runs on this state
 * directory
 */
export type AgentErrorCode =
  | 'state-damaged'
  | 'state-unusable'
  | 'already-paired'
  | 'not-paired'
  | 'had-context'
  | 'pin-pausing'
  | 'no-coordinator'
  | 'other-account'
  | 'console-unusable'
  | 'already-running'

/** An agent that cannot run as asked; the commands choose the exit code by `code`. */
export class AgentError extends CodedError<AgentErrorCode> {}
