import { ConsoleError } from '@muster/clusters/operations/console-error.ts'
import { DeployError, type DeployErrorCode } from '@muster/clusters/planning/deploy-error.ts'
import { BootstrapError } from '@muster/contexts/bootstrap/bootstrap-error.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { CodedError, ContextError, PairingError } from '@muster/protocol/errors/coded-error.ts'
import { OrderError, type OrderErrorCode } from '@muster/protocol/orders/order-error.ts'
import { ReleaseError } from '@muster/protocol/release/release-error.ts'
import type { ConsoleRefusal } from '@muster/protocol/wire/consoles.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'

/**
 * Why a command did not do its work.
 *
 * `usage` the command line makes no sense · `bad-file` a file that cannot be read or written · `no-server` no
 * coordinator is known · `not-signed-in` no token for it · `not-found` nothing of that name · `invalid-context` the
 * context has errors · `declined` the person said no · `not-interactive` a question without a terminal to ask it on ·
 * `bad-credentials-file` the stored sign-in cannot be used · `apply-failed` the machine could not apply the context ·
 * `agent-silent` no cloud agent answers · `not-allowed` its owner lets you do less than this · `vm-failed` a virtual machine
 * of this computer did not start, or not do what it should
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
  | 'agent-silent'
  | 'not-allowed'
  | 'vm-failed'

/** A command that did not do its work. */
export class CliError extends CodedError<CliErrorCode> {}

const EXIT_BY_CODE: Readonly<Record<CliErrorCode, ExitCode>> = {
  usage: EXIT.usage,
  'bad-file': EXIT.badInput,
  'no-server': EXIT.usage,
  'not-signed-in': EXIT.notPermitted,
  'not-found': EXIT.failed,
  'invalid-context': EXIT.badInput,
  declined: EXIT.failed,
  'not-interactive': EXIT.usage,
  'bad-credentials-file': EXIT.badConfig,
  'apply-failed': EXIT.failed,
  'agent-silent': EXIT.unavailable,
  'not-allowed': EXIT.notPermitted,
  'vm-failed': EXIT.failed,
}

const EXIT_BY_ORDER: Readonly<Record<OrderErrorCode, ExitCode>> = {
  forged: EXIT.tryAgain,
  protocol: EXIT.tryAgain,
  'too-large': EXIT.badInput,
  'unknown-client': EXIT.notPermitted,
  'unknown-machine': EXIT.notPermitted,
  'machine-silent': EXIT.tryAgain,
  refused: EXIT.failed,
  'keyring-changed': EXIT.tryAgain,
}

const EXIT_BY_CONSOLE: Readonly<Record<ConsoleRefusal, ExitCode>> = {
  'unknown-client': EXIT.notPermitted,
  expired: EXIT.tryAgain,
  'machine-gone': EXIT.failed,
  'not-created': EXIT.tryAgain,
  'no-consoles': EXIT.failed,
  'console-empty': EXIT.tryAgain,
  'cloud-silent': EXIT.tryAgain,
}

const EXIT_BY_DEPLOY: Readonly<Record<DeployErrorCode, ExitCode>> = {
  'unknown-cloud': EXIT.failed,
  'last-cloud': EXIT.failed,
  'unknown-service': EXIT.failed,
  'parameters-missing': EXIT.badInput,
  'count-refused': EXIT.badInput,
  'machines-missing': EXIT.failed,
  'unknown-context': EXIT.failed,
  'no-agent': EXIT.failed,
  'secrets-sealed': EXIT.notPermitted,
  'cluster-ending': EXIT.tryAgain,
  'time-over': EXIT.badInput,
  'no-such-machine': EXIT.failed,
  'ambiguous-machine': EXIT.usage,
  'machine-leaving': EXIT.failed,
}

/** Exit code of a failure; what is not expected is an internal error. */
export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CliError) return EXIT_BY_CODE[error.code]
  if (error instanceof ContextError || error instanceof BootstrapError || error instanceof ReleaseError)
    return EXIT.badInput
  if (error instanceof PairingError) return error.code === 'pin-format' ? EXIT.usage : EXIT.tryAgain
  if (error instanceof OrderError) return EXIT_BY_ORDER[error.code]
  if (error instanceof ConsoleError) return EXIT_BY_CONSOLE[error.code]
  if (error instanceof DeployError) return EXIT_BY_DEPLOY[error.code]
  if (error instanceof ApiError) return exitCodeOfApi(error)
  return isAbort(error) ? EXIT.failed : EXIT.internal
}

/** True for the abort of a person who pressed Ctrl-C. */
export function isAbort(error: unknown): boolean {
  return error instanceof Error && error.name === 'AbortError'
}

function exitCodeOfApi(error: ApiError): ExitCode {
  if (error.code === 'pin-unknown') return EXIT.tryAgain
  switch (error.status) {
    case 0:
      return EXIT.unavailable
    case 400:
    case 409:
    case 413:
    case 422:
      return EXIT.badInput
    case 401:
    case 403:
      return EXIT.notPermitted
    case 404:
      return EXIT.failed
    case 410:
    case 412:
    case 429:
      return EXIT.tryAgain
    default:
      return EXIT.unavailable
  }
}
