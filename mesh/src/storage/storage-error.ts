import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'

/**
 * Reason why the folder of a mesh node cannot be used.
 *
 * `unusable` a file or the folder cannot be read or written · `damaged` the content of an indispensable file has
 * changed · `unsafe` a file is a link, or belongs to another user
 */
export type StorageErrorCode = 'unusable' | 'damaged' | 'unsafe'

/** The folder of a mesh node cannot be used; exit code 74. */
export class StorageError extends CodedError<StorageErrorCode> {}

const HINTS: Readonly<Record<string, string>> = {
  EACCES: 'Run as the owner of the folder.',
  EPERM: 'Run as the owner of the folder.',
  EROFS: 'The file system is read-only; use a writable state directory.',
  ENOSPC: 'The disk is full; free some space.',
  EDQUOT: 'The disk quota is exceeded; free some space.',
}

/** Creates the error for a failed system call. @param verb - for example `written` */
export function unusable(path: string, verb: string, cause: unknown): StorageError {
  const code = systemCode(cause)
  return new StorageError('unusable', `${path} cannot be ${verb}${code === undefined ? '' : ` (${code})`}`, {
    cause,
    hint: HINTS[code ?? ''] ?? 'Check the state directory and its disk.',
    details: { path },
  })
}

/** Creates the error for a file whose content has changed. @param hint - how to repair this file */
export function damaged(path: string, problem: string, hint: string): StorageError {
  return new StorageError('damaged', `${path} is damaged: ${problem}`, { hint, details: { path } })
}

/** Creates the error for a file that another user may have put there. */
export function unsafe(path: string, problem: string): StorageError {
  return new StorageError('unsafe', `Refusing to use ${path}: ${problem}`, {
    hint: `Find out who created ${path}, and remove it if it is not needed.`,
    details: { path },
  })
}
