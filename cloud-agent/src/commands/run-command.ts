import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { CloudOrderError } from '@muster/clusters/operations/cloud-machines.ts'
import { MeshError } from '@muster/mesh/mesh-error.ts'
import { StorageError } from '@muster/mesh/storage/storage-error.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { errorJson, errorLines } from '@muster/protocol/format/error-text.ts'
import { StoredDataError } from '@muster/protocol/stored/stored-error.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { AgentError, type AgentErrorCode } from '../enrollment/agent-error.ts'
import { JournalError } from '../journal/journal-error.ts'
import type { AgentIo } from './agent-io.ts'

const EXIT_BY_CODE: Readonly<Record<AgentErrorCode, ExitCode>> = {
  'no-token': EXIT.usage,
  'bad-fingerprint': EXIT.usage,
  'token-refused': EXIT.notPermitted,
  'not-enrolled': EXIT.badConfig,
  'no-key': EXIT.badConfig,
  replaced: EXIT.notPermitted,
  'unknown-cluster': EXIT.usage,
  'not-ready': EXIT.tryAgain,
  'install-failed': EXIT.failed,
  'cannot-forward': EXIT.failed,
}

/** Maps an error to an exit code. */
export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof AgentError) return EXIT_BY_CODE[error.code]
  if (error instanceof CloudOrderError) return error.code === 'ambiguous-machine' ? EXIT.usage : EXIT.failed
  if (error instanceof JournalError && error.code === 'in-use') return EXIT.tryAgain
  if (error instanceof StoredDataError) return EXIT.badConfig
  if (error instanceof ConfigError || error instanceof JournalError || error instanceof StorageError) {
    return EXIT.badConfig
  }
  if (error instanceof ApiError || error instanceof CloudError || error instanceof MeshError) return EXIT.unavailable
  return EXIT.internal
}

/** Runs a command and sets the exit code. Errors go to standard error with their code and hint. */
export async function runCommand(io: AgentIo, isJson: boolean, work: () => Promise<ExitCode>): Promise<void> {
  try {
    io.setExitCode(await work())
  } catch (error) {
    io.errors.write(
      `${isJson ? JSON.stringify({ error: errorJson(error) }) : errorLines(error, 'muster-cloud-agent').join('\n')}\n`,
    )
    io.setExitCode(exitCodeOf(error))
  }
}
