import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CommanderError } from 'commander'
import { failureCode } from './store/database/failure-code.ts'
import { StoreError, type StoreErrorCode } from './store/store-error.ts'

const STORE_EXITS: Readonly<Record<StoreErrorCode, ExitCode>> = {
  'too-new': EXIT.badConfig,
  'too-old': EXIT.badConfig,
  unusable: EXIT.internal,
  'not-empty': EXIT.notPermitted,
  damaged: EXIT.badInput,
  'in-use': EXIT.tryAgain,
}

/** Exit code of a command that failed with this error. */
export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.done : EXIT.usage
  if (error instanceof ConfigError) return EXIT.badConfig
  if (error instanceof StoreError) return STORE_EXITS[error.code]
  const code = failureCode(error)
  if (code === 'EADDRINUSE' || code === 'SQLITE_BUSY') return EXIT.tryAgain
  if (code === 'EACCES' || code === 'EPERM') return EXIT.notPermitted
  return EXIT.failed
}
