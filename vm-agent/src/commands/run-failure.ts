import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { StoredDataError } from '@muster/protocol/stored/stored-error.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { ApplyError, EXIT_BY_CODE } from '../apply/apply-error.ts'
import { AgentError, type AgentErrorCode } from '../machine/agent-error.ts'

/** Exit code of each failure. */
export const EXIT_BY_AGENT_CODE: Readonly<Record<AgentErrorCode, ExitCode>> = {
  'state-unusable': EXIT.notPermitted,
  'already-paired': EXIT.failed,
  'not-paired': EXIT.failed,
  'no-coordinator': EXIT.badConfig,
  'other-account': EXIT.failed,
  'had-context': EXIT.failed,
  'pin-pausing': EXIT.tryAgain,
  'console-unusable': EXIT.badConfig,
  'already-running': EXIT.tryAgain,
}

/**
 * Prints an error and its hint to standard error and sets the exit code, without exiting. Unexpected errors are
 * rethrown with their stack.
 */
export function reportFailure(error: unknown): void {
  if (!(error instanceof CodedError)) throw error
  const hint = error.hint === undefined ? '' : `  ${error.hint}\n`
  process.stderr.write(`muster-agent: ${error.message}\n${hint}`)
  process.exitCode = exitCodeOf(error)
}

function exitCodeOf(error: Error): ExitCode {
  if (error instanceof ConfigError || error instanceof StoredDataError) return EXIT.badConfig
  if (error instanceof AgentError) return EXIT_BY_AGENT_CODE[error.code]
  if (error instanceof ApplyError) return EXIT_BY_CODE[error.code]
  return EXIT.failed
}
