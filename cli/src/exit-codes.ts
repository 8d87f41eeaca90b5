import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { VmError } from '@muster/clouds/hypervisors/hypervisor.ts'
import { OwnMachineError } from '@muster/clusters/definition/own-machines.ts'
import { CloudOrderError } from '@muster/clusters/operations/cloud-machines.ts'
import { ConsoleError } from '@muster/clusters/operations/read-console.ts'
import { DeployError, type DeployErrorCode } from '@muster/clusters/planning/deploy-error.ts'
import { BootstrapError } from '@muster/contexts/bootstrap/bootstrap-error.ts'
import { GatewayError } from '@muster/gateway/gateway-error.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { TextError } from '@muster/protocol/encoding/text.ts'
import { ContextError, PairingError } from '@muster/protocol/errors/coded-error.ts'
import { OrderError, type OrderErrorCode } from '@muster/protocol/orders/order-error.ts'
import { ReleaseError } from '@muster/protocol/release/release-error.ts'
import { StoredDataError } from '@muster/protocol/stored/stored-error.ts'
import type { CloudOrderRefusal } from '@muster/protocol/wire/clusters/cloud-machines.ts'
import type { ConsoleRefusal } from '@muster/protocol/wire/clusters/consoles.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError, type CliErrorCode, isAbort } from '@muster/runtime/workstation/cli-error.ts'
import { OperationError } from '@muster/runtime/workstation/operation-error.ts'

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
  'not-ready': EXIT.failed,
  'partly-applied': EXIT.partial,
  'upgrade-failed': EXIT.failed,
  'agent-silent': EXIT.unavailable,
  'outdated-coordinator': EXIT.unavailable,
  'not-allowed': EXIT.notPermitted,
  'unsupported-platform': EXIT.failed,
  'cluster-unreachable': EXIT.unavailable,
  'job-rejected': EXIT.badInput,
  'job-failed': EXIT.failed,
  'setup-failed': EXIT.setupFailed,
  'results-incomplete': EXIT.partial,
  'vm-failed': EXIT.failed,
  'no-credentials': EXIT.badConfig,
  'plan-refused': EXIT.failed,
  'not-removed': EXIT.tryAgain,
  'restore-failed': EXIT.failed,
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

const EXIT_BY_CLOUD_ORDER: Readonly<Record<CloudOrderRefusal, ExitCode>> = {
  'unknown-client': EXIT.notPermitted,
  expired: EXIT.tryAgain,
  'data-loss': EXIT.failed,
  'not-possible': EXIT.failed,
  'no-such-machine': EXIT.failed,
  'ambiguous-machine': EXIT.usage,
  'no-such-volume': EXIT.failed,
  'ambiguous-volume': EXIT.usage,
}

const EXIT_BY_DEPLOY: Readonly<Record<DeployErrorCode, ExitCode>> = {
  'unknown-cloud': EXIT.failed,
  'last-cloud': EXIT.failed,
  'unknown-service': EXIT.failed,
  'parameters-missing': EXIT.badInput,
  'count-refused': EXIT.badInput,
  'user-refused': EXIT.badInput,
  'machines-missing': EXIT.failed,
  'plan-refused': EXIT.failed,
  'unknown-context': EXIT.failed,
  'no-agent': EXIT.failed,
  'secrets-sealed': EXIT.notPermitted,
  'not-administrator': EXIT.notPermitted,
  'no-keys': EXIT.failed,
  'too-many-administrators': EXIT.failed,
  'deployment-changed': EXIT.failed,
  unverified: EXIT.failed,
  'rolled-back': EXIT.tryAgain,
  'agent-changed': EXIT.notPermitted,
  'context-changed': EXIT.failed,
  'not-deployed': EXIT.failed,
  'cluster-ending': EXIT.tryAgain,
  'time-over': EXIT.badInput,
  'no-such-machine': EXIT.failed,
  'machine-leaving': EXIT.failed,
  'machine-state': EXIT.failed,
  'data-loss': EXIT.usage,
}

/** Maps an error to an exit code. Unexpected errors count as internal. */
export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CliError || error instanceof OperationError) return EXIT_BY_CODE[error.code]
  if (error instanceof ContextError || error instanceof BootstrapError || error instanceof ReleaseError)
    return EXIT.badInput
  if (error instanceof TextError) return EXIT.badInput
  if (error instanceof PairingError) return error.code === 'pin-format' ? EXIT.usage : EXIT.tryAgain
  if (error instanceof OrderError) return EXIT_BY_ORDER[error.code]
  if (error instanceof CloudOrderError) return EXIT_BY_CLOUD_ORDER[error.code]
  if (error instanceof ConsoleError) return EXIT_BY_CONSOLE[error.code]
  if (error instanceof DeployError) return EXIT_BY_DEPLOY[error.code]
  if (error instanceof VmError || error instanceof OwnMachineError) return EXIT.failed
  if (error instanceof GatewayError) return EXIT.unavailable
  if (error instanceof CloudError) return exitCodeOfCloud(error)
  if (error instanceof ConfigError || error instanceof StoredDataError) return EXIT.badConfig
  if (error instanceof ApiError) return exitCodeOfApi(error)
  return isAbort(error) ? EXIT.failed : EXIT.internal
}

function exitCodeOfCloud({ code }: CloudError): ExitCode {
  return code === 'auth' || code === 'denied' ? EXIT.notPermitted : EXIT.unavailable
}

function exitCodeOfApi(error: ApiError): ExitCode {
  if (error.code === 'pin-unknown') return EXIT.tryAgain
  // The status of such a response is not the coordinator's verdict on the request.
  if (error.code === 'bad-response' || error.code === 'unknown-route') return EXIT.unavailable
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
