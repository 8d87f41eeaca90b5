import { Secret } from '@muster/protocol/secret.ts'
import { readConfigText } from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { createCloudHttp } from '../../http/cloud-http.ts'
import type { DriverContext } from '../driver.ts'
import { readCredentialsFile, selectKeys } from '../settings/credentials-file.ts'
import { type CloudstackClient, createCloudstackClient } from './cloudstack-client.ts'
import type { CloudstackSettings } from './cloudstack-settings.ts'
import type { CloudstackKey } from './sign.ts'

/** Creates a client. @throws {ConfigError} if the keys or certificates cannot be read */
export async function connectCloudstack(
  settings: CloudstackSettings,
  { clock, environment, isRetrying }: DriverContext,
): Promise<CloudstackClient> {
  const { certificates, endpoint } = settings
  const ca = certificates === undefined ? {} : { ca: await readConfigText(certificates) }
  const readKey = () => readCloudstackKey(settings, environment)
  await readKey()
  return createCloudstackClient(endpoint, readKey, createCloudHttp({ clock, environment, isRetrying, ...ca }), clock)
}

/** Reads the keys from the credentials file, or else from the environment. @throws {ConfigError} */
export async function readCloudstackKey(
  { credentials: path, profile, check_permissions }: CloudstackSettings,
  environment: DriverContext['environment'],
): Promise<CloudstackKey> {
  if (path === undefined) {
    const { CLOUDSTACK_KEY: apiKey, CLOUDSTACK_SECRET: secret } = environment
    if (apiKey && secret) return { apiKey, secretKey: new Secret(secret) }
    throw new ConfigError('missing', 'The "credentials" setting is missing', {
      hint: 'Set it to the path of a key file, or set CLOUDSTACK_KEY and CLOUDSTACK_SECRET.',
    })
  }
  const text = await readCredentialsFile(path, check_permissions)
  // The cs client and CloudMonkey have different names for the keys.
  const [id, secret] = /^[ \t]*key[ \t]*=/m.test(text)
    ? (['key', 'secret'] as const)
    : (['apikey', 'secretkey'] as const)
  const keys = selectKeys(text, path, [id, secret], profile)
  return { apiKey: keys[id], secretKey: new Secret(keys[secret]) }
}
