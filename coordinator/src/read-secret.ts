import { decodeConfigBytes } from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { PrivateFileError, readPrivateFile } from '@muster/runtime/files/private-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'

const MAX_BYTES = 4096

/**
 * Reads a secret, and restricts the file to its owner. It is reread for each use, so rotating it needs
 * no restart.
 *
 * @throws {ConfigError} unreadable, invalid, missing
 */
export async function readSecret(path: string, what = 'client secret'): Promise<string> {
  try {
    const secret = decodeConfigBytes((await readPrivateFile(path, MAX_BYTES)) ?? new Uint8Array(), path).trim()
    if (secret) return secret
  } catch (cause) {
    if (cause instanceof ConfigError) throw cause
    const reason = cause instanceof PrivateFileError ? cause.message : (systemCode(cause) ?? 'error')
    throw new ConfigError('unreadable', `${path} cannot be read: ${reason}`, {
      cause,
      hint: 'The file must be owned by the user that runs the coordinator.',
    })
  }
  throw new ConfigError('missing', `${path} contains no ${what}`, {
    hint: `Write the ${what} to this file.`,
  })
}
