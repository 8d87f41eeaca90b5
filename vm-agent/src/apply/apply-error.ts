import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { StoredDataError, type StoredDataErrorCode } from '@muster/protocol/stored/stored-error.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'

/**
 * Why an apply or rollback failed.
 * - `refused`: the context has errors
 * - `parameters-missing`: a required parameter has no value
 * - `needs-answer`: an update waits for the owner's decision
 * - `locked`: another apply holds the lock
 * - `not-permitted`: the process lacks read or write permission
 * - `not-done`: something could not be done in strict mode
 * - `disk-full`: no space left
 * - `link-loop`: too many symbolic links in a path
 * - `wrong-type`: a path exists but is the wrong type of file
 * - `unknown-account`: a user or group does not exist
 * - `accounts-full`: no free ID left
 * - `write-failed`: any other file system error
 * - `command-failed`: a program that must succeed failed
 * - `too-large`: a file exceeds the size limit
 * - `remote-mount`: a path is on a network filesystem that does not respond, or that refuses root
 * - `aborted`: stopped by a signal
 * - `rollback-failed`: the rollback failed and left the machine partly changed
 * - `nothing-to-undo`: the machine has no previous context
 * - `journal-damaged`: the journal cannot be read
 * - `state-damaged`, `state-missing`, `state-newer`: a state file cannot be used; see `StoredDataError`
 */
export type ApplyErrorCode =
  | 'refused'
  | 'parameters-missing'
  | 'needs-answer'
  | 'locked'
  | 'not-permitted'
  | 'not-done'
  | 'disk-full'
  | 'link-loop'
  | 'wrong-type'
  | 'unknown-account'
  | 'accounts-full'
  | 'write-failed'
  | 'command-failed'
  | 'too-large'
  | 'remote-mount'
  | 'aborted'
  | 'rollback-failed'
  | 'nothing-to-undo'
  | 'journal-damaged'
  | StoredDataErrorCode

/** A failed apply or rollback. `EXIT_BY_CODE` maps it to an exit code. */
export class ApplyError extends CodedError<ApplyErrorCode> {}

/** Exit code of each failure. */
export const EXIT_BY_CODE: Readonly<Record<ApplyErrorCode, ExitCode>> = {
  refused: EXIT.badInput,
  'parameters-missing': EXIT.badInput,
  'needs-answer': EXIT.badInput,
  locked: EXIT.tryAgain,
  'not-permitted': EXIT.notPermitted,
  'not-done': EXIT.notPermitted,
  'disk-full': EXIT.failed,
  'link-loop': EXIT.failed,
  'wrong-type': EXIT.failed,
  'unknown-account': EXIT.failed,
  'accounts-full': EXIT.failed,
  'write-failed': EXIT.failed,
  'command-failed': EXIT.failed,
  'too-large': EXIT.failed,
  'remote-mount': EXIT.tryAgain,
  aborted: EXIT.failed,
  'rollback-failed': EXIT.internal,
  'nothing-to-undo': EXIT.failed,
  'journal-damaged': EXIT.internal,
  'state-damaged': EXIT.badConfig,
  'state-missing': EXIT.badConfig,
  'state-newer': EXIT.badConfig,
}

/** Whether an error says that a state file is damaged, missing or from a later version. */
export function isStateError(error: unknown): error is ApplyError {
  return error instanceof ApplyError && error.code.startsWith('state-')
}

/** @throws {ApplyError} aborted - the signal has aborted */
export function throwIfStopped(signal: AbortSignal): void {
  if (!signal.aborted) return
  throw new ApplyError('aborted', 'the apply was canceled', {
    cause: signal.reason,
    hint: 'You can apply the context again at any time.',
  })
}

/**
 * Converts a failed system call on `path`, or an unusable state file, into an `ApplyError` with a hint. An `ApplyError`
 * is returned unchanged.
 */
export function toApplyError(error: unknown, path: string, verb: string): ApplyError {
  if (error instanceof ApplyError) return error
  if (error instanceof StoredDataError) return new ApplyError(error.code, error.message, error)
  const code = systemCode(error)
  const options = { cause: error, details: { path, ...(code === undefined ? {} : { systemCode: code }) } }
  switch (code) {
    case 'ENOSPC':
    case 'EDQUOT':
      return new ApplyError('disk-full', `${path} cannot be ${verb}: no space left on the disk`, {
        ...options,
        hint: 'Free up some space and apply again.',
      })
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return new ApplyError('not-permitted', `${path} cannot be ${verb} (${code})`, {
        ...options,
        hint:
          code === 'EROFS'
            ? 'The file system is read-only.'
            : 'Run as root, or use --root with a directory that you own.',
      })
    case 'ELOOP':
      return new ApplyError('link-loop', `${path} cannot be ${verb}: too many levels of symbolic links`, {
        ...options,
        hint: 'Fix the links on the machine.',
      })
    default:
      return new ApplyError('write-failed', `${path} cannot be ${verb}${code === undefined ? '' : ` (${code})`}`, {
        ...options,
        hint: 'Check the path on the machine, then apply again.',
      })
  }
}
