import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { DriverContext } from '../driver.ts'
import { parseProfiles, readKeys } from '../settings/credentials-file.ts'
import type { Ec2Access } from './ec2-client.ts'
import type { Ec2Settings } from './ec2-settings.ts'

/** Credential lifetime reported to the SDK. It is short so that the SDK rereads the file and picks up rotated keys. */
const CREDENTIALS_TTL_MS = 1000

/**
 * Resolves the `credentials` and `profile` settings for the SDK.
 *
 * @throws {ConfigError} if the file is unreadable, lacks a key or is readable by other users, or the profile is unknown
 */
export async function openCredentials(
  { credentials: path, profile }: Pick<Ec2Settings, 'credentials' | 'profile'>,
  { clock, environment }: Pick<DriverContext, 'clock' | 'environment'>,
): Promise<Pick<Ec2Access, 'credentials' | 'profile'>> {
  if (path !== undefined) return { credentials: await openKeyFile(path, profile, clock), profile: undefined }
  if (profile !== undefined) await requireSharedProfile(profile, environment)
  return { credentials: undefined, profile }
}

async function openKeyFile(path: string, profile: string | undefined, clock: Clock) {
  const read = async () => {
    const keys = await readKeys(path, ['aws_access_key_id', 'aws_secret_access_key'], profile)
    const { aws_session_token: sessionToken } = keys
    return {
      accessKeyId: keys.aws_access_key_id,
      secretAccessKey: keys.aws_secret_access_key,
      ...(sessionToken === undefined ? {} : { sessionToken }),
      expiration: new Date(clock.now() + CREDENTIALS_TTL_MS),
    }
  }
  await read()
  return read
}

/** For an unknown profile the SDK would silently fall back to the instance role, which may be another account's. */
async function requireSharedProfile(profile: string, environment: DriverContext['environment']): Promise<void> {
  const folder = join(environment['HOME'] ?? homedir(), '.aws')
  const paths = [
    environment['AWS_SHARED_CREDENTIALS_FILE'] ?? join(folder, 'credentials'),
    environment['AWS_CONFIG_FILE'] ?? join(folder, 'config'),
  ]
  const texts = await Promise.all(paths.map((path) => readFile(path, 'utf8').catch(() => '')))
  if (texts.some((text) => parseProfiles(text).has(profile))) return
  throw new ConfigError('missing', `Profile ${profile} was not found in ${paths.join(' or ')}`, {
    hint: 'Check "profile", or set "credentials" to the file that has it.',
  })
}
