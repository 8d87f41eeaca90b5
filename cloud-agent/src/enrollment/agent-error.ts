import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why an agent command failed.
 * - `no-token`: no enrollment token was given
 * - `token-refused`: the coordinator rejected the token
 * - `bad-fingerprint`: a keyring's fingerprint is incomplete, or belongs to another account
 * - `not-enrolled`: the agent is not enrolled yet
 * - `no-key`: the key that the agent enrolled with is missing
 * - `replaced`: the cloud was removed or has a different agent now
 * - `not-ready`: the running agent is not responding
 * - `unknown-cluster`: a name does not identify one cluster in this cloud
 * - `install-failed`: this machine could not be set up as a gateway
 * - `cannot-forward`: the kernel's NAT rules cannot be changed
 */
export type AgentErrorCode =
  | 'no-token'
  | 'token-refused'
  | 'bad-fingerprint'
  | 'not-enrolled'
  | 'no-key'
  | 'replaced'
  | 'not-ready'
  | 'unknown-cluster'
  | 'install-failed'
  | 'cannot-forward'

/** An error that the cloud's owner can fix. `EXIT_BY_CODE` maps it to an exit code. */
export class AgentError extends CodedError<AgentErrorCode> {}
