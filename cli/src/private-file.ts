import { readFile, stat } from 'node:fs/promises'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Static, TSchema } from 'typebox'
import { CliError } from './cli-error.ts'

/** More is no file of ours. */
const MAX_FILE_BYTES = 1024 * 1024
const OTHERS_MAY = 0o077

/**
 * Reads a JSON file with secrets; undefined when there is none.
 *
 * @param remedy - what to do when it is damaged
 * @throws {CliError} bad-credentials-file - others may read it, or it has another shape
 */
export async function readPrivateFile<S extends TSchema>(
  path: string,
  schema: S,
  remedy: string,
): Promise<Static<S> | undefined> {
  const info = await stat(path).catch((error: unknown) => {
    if (systemCode(error) === 'ENOENT') return undefined
    throw error
  })
  if (info === undefined) return undefined
  if ((info.mode & OTHERS_MAY) !== 0) {
    throw new CliError('bad-credentials-file', `Other users of this machine can read ${path}`, {
      hint: `Run: chmod 600 ${path}`,
    })
  }
  const value = info.size > MAX_FILE_BYTES ? undefined : decodeJson(schema, await readFile(path, 'utf8'))
  if (value !== undefined) return value
  throw new CliError('bad-credentials-file', `${path} is damaged or was written by a newer version`, { hint: remedy })
}

/** Replaces the file durably and whole; mode 0600. */
export async function writePrivateFile(path: string, value: unknown): Promise<void> {
  await replaceFile(path, `${JSON.stringify(value, undefined, 2)}\n`)
}
