import { ImageError, type ImageErrorCode } from '@muster/image-hooks/image-error.ts'
import { TextError } from '@muster/protocol/encoding/text.ts'
import { CodedError, ContextError } from '@muster/protocol/errors/coded-error.ts'
import { errorJson, errorLines } from '@muster/protocol/format/error-text.ts'
import { ReleaseError } from '@muster/protocol/release/release-error.ts'
import { StoredDataError } from '@muster/protocol/stored/stored-error.ts'
import { type CommandIo, warn } from '@muster/runtime/commands/command-io.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { ApplyError, EXIT_BY_CODE } from '../apply/apply-error.ts'
import { AgentConnectionError, type AgentConnectionErrorCode, RefusedError } from '../control/control-errors.ts'
import { HostError } from '../host/host-error.ts'
import { AgentError } from '../machine/agent-error.ts'
import { UpdateError, type UpdateErrorCode } from '../update/update-error.ts'
import { EXIT_BY_AGENT_CODE } from './run-failure.ts'

/**
 * Why a command's arguments are unusable.
 * - `bad-file`: the context file cannot be read
 * - `bad-root`: the root directory does not exist
 * - `not-found`: the requested item does not exist
 */
export type CommandErrorCode = 'bad-file' | 'bad-root' | 'not-found'

/** An error in a command's arguments. */
export class CommandError extends CodedError<CommandErrorCode> {}

const CONNECTION_EXIT: Readonly<Record<AgentConnectionErrorCode, ExitCode>> = {
  'no-agent': EXIT.unavailable,
  'not-ready': EXIT.tryAgain,
  'other-version': EXIT.tryAgain,
  'not-permitted': EXIT.notPermitted,
  busy: EXIT.tryAgain,
}

/** Exit codes for errors returned by the agent. */
const REFUSED_EXIT: Readonly<Record<string, ExitCode>> = {
  ...EXIT_BY_CODE,
  ...EXIT_BY_AGENT_CODE,
  'no-cluster': EXIT.unavailable,
  internal: EXIT.internal,
}

const IMAGE_EXIT: Readonly<Record<ImageErrorCode, ExitCode>> = {
  'no-root-tree': EXIT.badInput,
  'no-agent': EXIT.badInput,
  'bad-option': EXIT.usage,
  'unsupported-image': EXIT.badInput,
  'image-too-small': EXIT.badInput,
  'no-tool': EXIT.unavailable,
  'foreign-file': EXIT.badInput,
  'unsafe-path': EXIT.badInput,
  'not-installed': EXIT.badInput,
  'agent-runs': EXIT.tryAgain,
  'not-permitted': EXIT.notPermitted,
  'disk-full': EXIT.internal,
  'write-failed': EXIT.internal,
  'start-failed': EXIT.internal,
}

const UNAVAILABLE: ReadonlySet<UpdateErrorCode> = new Set(['unreachable', 'no-channel', 'no-agent'])

/** Maps an error to the exit code documented in the command reference. */
export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof ApplyError) return EXIT_BY_CODE[error.code]
  if (error instanceof ConfigError || error instanceof StoredDataError) return EXIT.badConfig
  if (error instanceof ContextError || error instanceof TextError || error instanceof CommandError) return EXIT.badInput
  if (error instanceof AgentError) return EXIT_BY_AGENT_CODE[error.code]
  if (error instanceof ImageError) return IMAGE_EXIT[error.code]
  if (error instanceof UpdateError) return UNAVAILABLE.has(error.code) ? EXIT.unavailable : EXIT.failed
  if (error instanceof HostError) return EXIT.failed
  if (error instanceof ReleaseError) return EXIT.badInput
  if (error instanceof AgentConnectionError) return CONNECTION_EXIT[error.code]
  if (error instanceof RefusedError) return REFUSED_EXIT[error.code] ?? EXIT.failed
  return EXIT.internal
}

/** Runs a command and sets the exit code. A failure is printed to standard error with its code and hint. */
export async function runCommand(io: CommandIo, isJson: boolean, work: () => Promise<ExitCode>): Promise<void> {
  try {
    io.setExitCode(await work())
  } catch (error) {
    if (io.signal.aborted && !(error instanceof CodedError)) warn(io, 'Stopped.')
    else if (isJson) warn(io, JSON.stringify({ error: errorJson(error) }))
    else for (const line of errorLines(error, 'muster-agent')) warn(io, line)
    io.setExitCode(io.signal.aborted && !(error instanceof CodedError) ? EXIT.failed : exitCodeOf(error))
  }
}
