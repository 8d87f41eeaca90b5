import { damagedData } from '@muster/protocol/stored/stored-error.ts'
import { decodeStored, type StoredFormat } from '@muster/protocol/stored/stored-format.ts'
import { removeFile, replaceFile } from '@muster/runtime/files/durable-file.ts'
import { PrivateFileError, readPrivateFile } from '@muster/runtime/files/private-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Static, TSchema } from 'typebox'
import { AgentError } from './agent-error.ts'

/** Maximum size of a state file. */
const MAX_STATE_BYTES = 1024 * 1024

/**
 * Atomically and durably replaces a state file (0600). Creates its directory (0700) if needed.
 * @throws {AgentError} state-unusable
 */
export async function writeStateFile(path: string, text: string): Promise<void> {
  try {
    await replaceFile(path, text)
  } catch (cause) {
    throw unusableState(path, 'written', cause)
  }
}

/**
 * The text of a state file, or undefined when there is none.
 *
 * @throws {AgentError} state-unusable; {StoredDataError} state-damaged (too large, a link, or another user's)
 */
export async function readStateFile(path: string): Promise<string | undefined> {
  try {
    return (await readPrivateFile(path, MAX_STATE_BYTES))?.toString('utf8')
  } catch (cause) {
    if (cause instanceof PrivateFileError) throw damagedData(path, cause.message, 'Restore it from a backup.')
    throw unusableState(path, 'read', cause)
  }
}

/**
 * The JSON record in a state file, or undefined when there is none.
 *
 * @throws {AgentError} state-unusable; {StoredDataError}
 */
export async function readStateRecord<S extends TSchema>(
  path: string,
  format: StoredFormat<S>,
): Promise<Static<S> | undefined> {
  return decodeStored(format, await readStateFile(path), path)
}

/** Replaces a state file by a JSON record. @throws {AgentError} state-unusable */
export async function writeStateRecord(path: string, record: object): Promise<void> {
  await writeStateFile(path, `${JSON.stringify(record, undefined, 2)}\n`)
}

/** Durably removes a state file, if it exists. @throws {AgentError} state-unusable */
export async function removeStateFile(path: string): Promise<void> {
  try {
    await removeFile(path)
  } catch (cause) {
    throw unusableState(path, 'removed', cause)
  }
}

/** The error for a file that cannot be read, written or removed. */
export function unusableState(path: string, verb: string, cause: unknown): AgentError {
  const code = systemCode(cause)
  const hints: Readonly<Record<string, string>> = {
    EACCES: 'Run as root, or use --state with a directory that you own.',
    EPERM: 'Run as root, or use --state with a directory that you own.',
    EROFS: 'The file system is read-only; use --state with a writable directory.',
    ENOSPC: 'The disk is full; free up some space and start again.',
  }
  return new AgentError('state-unusable', `${path} cannot be ${verb}${code === undefined ? '' : ` (${code})`}`, {
    cause,
    hint: hints[code ?? ''] ?? 'Check the state directory, or choose another one with --state.',
    details: { path },
  })
}
