import { parseJson } from '@muster/protocol/encoding/json.ts'
import { removeFile, replaceFile } from '@muster/runtime/files/durable-file.ts'
import { PrivateFileError, readPrivateFile } from '@muster/runtime/files/private-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Static, TSchema } from 'typebox'
import { Value } from 'typebox/value'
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
 * @throws {AgentError} state-unusable, state-damaged (too large, a link, or another user's)
 */
export async function readStateFile(path: string): Promise<string | undefined> {
  try {
    return (await readPrivateFile(path, MAX_STATE_BYTES))?.toString('utf8')
  } catch (cause) {
    if (cause instanceof PrivateFileError) throw damagedFile(path, cause.message)
    throw unusableState(path, 'read', cause)
  }
}

/**
 * The JSON record in a state file, or undefined when there is none.
 *
 * @param hint - what to do when it is damaged
 * @throws {AgentError} state-unusable, state-damaged
 */
export async function readStateRecord<S extends TSchema>(
  path: string,
  schema: S,
  hint?: string,
): Promise<Static<S> | undefined> {
  const text = await readStateFile(path)
  if (text === undefined) return undefined
  const value = parseJson(text)
  if (Value.Check(schema, value)) return value
  const field = Value.Errors(schema, value)[0]?.instancePath || 'it'
  throw damagedFile(path, value === undefined ? 'it is not JSON' : `${field} is invalid`, { hint })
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

/** The error for a corrupt state file. */
export function damagedFile(
  path: string,
  problem: string,
  { cause, hint }: { readonly cause?: unknown; readonly hint?: string | undefined } = {},
): AgentError {
  return new AgentError('state-damaged', `${path} is damaged: ${problem}`, {
    cause,
    hint: hint ?? `Restore ${path} from a backup, or remove it and pair the machine again with the new PIN.`,
    details: { path },
  })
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
