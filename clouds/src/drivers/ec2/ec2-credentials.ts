import { homedir } from 'node:os'
import { fromIni } from '@aws-sdk/credential-provider-ini'
import { defaultProvider } from '@aws-sdk/credential-provider-node'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { CloudError, sanitizeCloudMessage } from '../../cloud/cloud-error.ts'
import type { CloudHttp } from '../../http/cloud-http.ts'
import type { DriverContext } from '../driver.ts'
import { readKeys } from '../settings/credentials-file.ts'
import {
  type AwsProfile,
  hasCredentials,
  keyInEnvironment,
  loadSharedFiles,
  readProfiles,
  selectedProfile,
  sharedFilesOf,
} from './aws-profiles.ts'
import { type SignedRequest, urlOf } from './ec2-client.ts'
import { type Ec2Settings, foreignEndpointOf } from './ec2-settings.ts'

/** Credential lifetime reported to the SDK. It is short so that the SDK rereads the file and picks up rotated keys. */
const CREDENTIALS_TTL_MS = 1000

/** Returns the current access key. It has a session token if it is temporary. @throws {CloudError} auth */
export type AwsCredentials = () => Promise<{
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
}>

/**
 * Chooses the source of credentials as the AWS CLI does, with the `profile` setting in the place of `--profile`.
 *
 * @throws {ConfigError} if the file is unreadable, lacks a key or is readable by other users, or the profile is unknown
 */
export async function openCredentials(
  settings: Ec2Settings,
  { clock, environment }: Pick<DriverContext, 'clock' | 'environment'>,
  http: CloudHttp,
): Promise<AwsCredentials> {
  if (settings.credentials !== undefined) return openKeyFile(settings.credentials, settings.profile, clock)
  const key = settings.profile === undefined ? keyInEnvironment(environment) : undefined
  if (key !== undefined) return async () => key
  const files = sharedFilesOf(environment, environment['HOME'] ?? homedir())
  const profiles = await readProfiles(files)
  const named = settings.profile ?? selectedProfile(environment)
  if (named !== undefined && !profiles.has(named)) {
    throw new ConfigError('missing', `Profile ${named} was not found in ${files.filepath} or ${files.configFilepath}`, {
      hint: 'Check "profile", or set "credentials" to the file that has it.',
    })
  }
  const profile = named ?? 'default'
  const endpoint = environment['AWS_ENDPOINT_URL_STS'] || foreignEndpointOf(settings)
  const options = {
    ...files,
    ignoreCache: true,
    parentClientConfig: { region: settings.region },
    clientConfig: { requestHandler: signInHandler(http), ...(endpoint === undefined ? {} : { endpoint }) },
  }
  // If a profile fails, the whole chain would go on to the instance role, which may be another account's.
  const isInProfile = hasCredentials(profiles.get(profile))
  const provider = isInProfile ? fromIni({ ...options, profile }) : defaultProvider(options)
  return () =>
    loadSharedFiles(files)
      .then(() => provider())
      .catch((error: unknown) => {
        if (error instanceof CloudError) throw error
        // That command line may hold a secret.
        const reason = sanitizeCloudMessage(
          messageOf(error).replace(/^Command failed: .*/, 'its credential_process failed:'),
        )
        const message = isInProfile ? `Cannot sign in with AWS profile ${profile}` : 'No credentials for EC2'
        throw new CloudError('auth', `${message}: ${reason}`, { hint: signInHint(profile, profiles) })
      })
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

function signInHint(name: string, profiles: ReadonlyMap<string, AwsProfile>): string {
  if (!hasCredentials(profiles.get(name))) {
    return 'Set "credentials" or "profile" in the [ec2] section, or attach an IAM role to this machine.'
  }
  const source = profiles.get(name)?.['source_profile'] ?? name
  if (profiles.get(source)?.['sso_account_id'] !== undefined) return `Run: aws sso login --profile ${source}`
  if (profiles.get(source)?.['login_session'] !== undefined) return `Run: aws login --profile ${source}`
  return `Check the profile with: aws sts get-caller-identity --profile ${name}`
}

/** Sends the SDK's requests to STS and IAM Identity Center with the driver's proxy and CA certificates. */
function signInHandler(http: CloudHttp) {
  return {
    async handle(request: SignedRequest) {
      const { method, headers, body } = request
      const response = await http({
        method: method === 'GET' ? 'GET' : 'POST',
        url: urlOf(request),
        headers,
        ...(body === undefined ? {} : { body: Buffer.from(body).toString('utf8') }),
        isRepeatable: true,
        // Several requests wait for one sign-in, so none of them may cancel it. The HTTP client has a timeout.
        signal: new AbortController().signal,
      })
      return { response: { statusCode: response.status, headers: response.headers, body: Buffer.from(response.text) } }
    },
    updateHttpClientConfig: () => undefined,
    httpHandlerConfigs: () => ({}),
  }
}
