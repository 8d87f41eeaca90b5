import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Reasons why a command fails.
 *
 * - `usage`: invalid arguments
 * - `bad-file`: a file cannot be read or written
 * - `no-server`: no coordinator is configured
 * - `not-signed-in`: there are no valid credentials for the coordinator
 * - `not-found`: no resource has that name
 * - `invalid-context`: the context or definition has errors
 * - `declined`: the user declined a prompt
 * - `not-interactive`: a prompt is required but there is no terminal
 * - `bad-credentials-file`: the stored credentials are unusable
 * - `apply-failed`: a machine failed to apply the context
 * - `not-ready`: a deployed cluster did not become ready
 * - `partly-applied`: the same, because a context is only partly applied
 * - `upgrade-failed`: a machine's new agent was rolled back, or was not confirmed in time
 * - `agent-silent`: no cloud agent is reachable
 * - `not-allowed`: the resource's owner has not granted this permission
 * - `unsupported-platform`: the command does not work on this operating system
 * - `cluster-unreachable`: ssh cannot connect to a cluster
 * - `job-rejected`: a cluster cannot run a job
 * - `job-failed`: a job's files or status cannot be transferred
 * - `setup-failed`: a job's software or data cannot be set up
 * - `results-incomplete`: a job has ended, but the user's folder is not as its command would have left it
 * - `vm-failed`: a local VM failed to start or to pair
 * - `no-credentials`: this computer has no usable credentials for a cloud
 * - `plan-refused`: the plan of `muster up` cannot work
 * - `not-removed`: a cloud still has something that was to be deleted
 * - `restore-failed`: a volume's backups cannot be listed or restored
 */
export type CliErrorCode =
  | 'usage'
  | 'bad-file'
  | 'no-server'
  | 'not-signed-in'
  | 'not-found'
  | 'invalid-context'
  | 'declined'
  | 'not-interactive'
  | 'bad-credentials-file'
  | 'apply-failed'
  | 'not-ready'
  | 'partly-applied'
  | 'upgrade-failed'
  | 'agent-silent'
  | 'outdated-coordinator'
  | 'not-allowed'
  | 'unsupported-platform'
  | 'cluster-unreachable'
  | 'job-rejected'
  | 'job-failed'
  | 'setup-failed'
  | 'results-incomplete'
  | 'vm-failed'
  | 'no-credentials'
  | 'plan-refused'
  | 'not-removed'
  | 'restore-failed'

/** An expected command failure. */
export class CliError extends CodedError<CliErrorCode> {}

/** Whether the error was caused by Ctrl-C. */
export function isAbort(error: unknown): boolean {
  return error instanceof Error && error.name === 'AbortError'
}
