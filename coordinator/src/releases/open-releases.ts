import { readFile } from 'node:fs/promises'
import { decodeText } from '@muster/protocol/encoding/text.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { decodeReleaseKeys, type ReleaseKey } from '@muster/protocol/release/release-keys.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import type { ReleaseConfig } from '../config.ts'
import { createReleaseFolder, type ReleaseFolder } from './release-folder.ts'

/**
 * Opens the configured release folder, which does not need to exist yet.
 *
 * @throws {ConfigError} unreadable, invalid - the keys file
 */
export async function openReleases({ folder, keysFile }: ReleaseConfig): Promise<ReleaseFolder> {
  return createReleaseFolder(folder, keysFile === undefined ? [] : await readKeys(keysFile))
}

async function readKeys(file: string): Promise<readonly ReleaseKey[]> {
  try {
    return decodeReleaseKeys(decodeText(await readFile(file), file), file)
  } catch (cause) {
    const isRead = !(cause instanceof Error && 'syscall' in cause)
    throw new ConfigError(isRead ? 'invalid' : 'unreadable', messageOf(cause), {
      cause,
      hint: '"release-keys" must name a file with one public key per line, as printed by "npm run release -- keygen".',
    })
  }
}
