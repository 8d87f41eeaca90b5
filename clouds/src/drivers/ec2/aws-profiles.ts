import { join } from 'node:path'
import { externalDataInterceptor, parseKnownFiles } from '@smithy/core/config'
import type { AccountSearch, FindAccounts, LocalAccount } from '../../cloud/accounts.ts'
import type { DriverSettings } from '../../cloud/infrastructure.ts'
import { readClientFileIfAllowed, unusableAccount } from '../settings/client-files.ts'

type Environment = AccountSearch['environment']

/** The keys of one profile, from both shared files. Nested keys are joined with a dot. */
export type AwsProfile = Readonly<Record<string, string | undefined>>

/** The paths of the shared files, under the names that the AWS SDK has for them. */
export interface SharedFiles {
  readonly filepath: string
  readonly configFilepath: string
}

const CREDENTIAL_KEYS = ['aws_access_key_id', 'role_arn', 'credential_process', 'sso_account_id', 'login_session']
const KEY_VARIABLES = 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'

/** Returns the paths of `~/.aws/credentials` and `~/.aws/config`, or of the files that replace them. */
export function sharedFilesOf(environment: Environment, home: string): SharedFiles {
  const pathOf = (variable: string, name: string) =>
    environment[variable]?.replace(/^~(?=\/)/, () => home) || join(home, '.aws', name)
  return {
    filepath: pathOf('AWS_SHARED_CREDENTIALS_FILE', 'credentials'),
    configFilepath: pathOf('AWS_CONFIG_FILE', 'config'),
  }
}

/** Hands the current text of the shared files to the SDK, which would read any file as UTF-8. @throws {ConfigError} invalid */
export async function loadSharedFiles({ filepath, configFilepath }: SharedFiles): Promise<void> {
  for (const path of [filepath, configFilepath])
    externalDataInterceptor.interceptFile(path, (await readClientFileIfAllowed(path)) ?? '')
}

/**
 * Reads all profiles, and the sections `services.NAME` and `sso-session.NAME`. An unreadable file counts as empty.
 *
 * @throws {ConfigError} invalid
 */
export async function readProfiles(files: SharedFiles): Promise<ReadonlyMap<string, AwsProfile>> {
  await loadSharedFiles(files)
  return new Map(Object.entries(await parseKnownFiles({ ...files, ignoreCache: true })))
}

/** Whether a profile has a way of signing in, and not only preferences such as a region. */
export function hasCredentials(profile: AwsProfile | undefined): boolean {
  return CREDENTIAL_KEYS.some((key) => profile?.[key] !== undefined)
}

/** The profile that the environment selects, if any. */
export function selectedProfile(environment: Environment): string | undefined {
  return environment['AWS_PROFILE'] || environment['AWS_DEFAULT_PROFILE'] || undefined
}

/** The access key in the environment. As in the AWS CLI, it takes precedence over `AWS_PROFILE`. */
export function keyInEnvironment(environment: Environment) {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = environment
  const sessionToken = environment['AWS_SESSION_TOKEN']
  if (!accessKeyId || !secretAccessKey) return undefined
  return { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) }
}

/**
 * Finds the accounts that the AWS CLI could use, the default one first. If the environment has a key or selects a
 * profile, only that account is returned, and the one that the user named.
 */
export const findEc2Accounts: FindAccounts = async ({ environment, home, file, name: named }) => {
  const files = file === undefined ? sharedFilesOf(environment, home) : { filepath: file, configFilepath: file }
  const paths = [...new Set([files.filepath, files.configFilepath])]
  let profiles: ReadonlyMap<string, AwsProfile>
  try {
    profiles = await readProfiles(files)
  } catch (error) {
    return { accounts: [unusableAccount('aws', paths.join(', '), error)], searched: paths }
  }
  const selected = selectedProfile(environment)
  const accountOf = (name: string, source: string, own: DriverSettings, profile = profiles.get(name)): LocalAccount => {
    const settings = { ...connectionOf(environment, profile, profiles), ...own }
    return { name, source, settings, problem: problemOf(own['profile'], profile, settings) }
  }
  const names = [...profiles.keys()]
    .filter((name) => hasCredentials(profiles.get(name)))
    .sort((a, b) => Number(b === 'default') - Number(a === 'default'))
  if (file !== undefined) {
    const withKeys = names.filter((name) => profiles.get(name)?.['aws_access_key_id'] !== undefined)
    return {
      accounts: withKeys.map((profile) => accountOf(profile, file, { credentials: file, profile })),
      searched: paths,
    }
  }
  const accounts = keyInEnvironment(environment)
    ? [accountOf('aws', KEY_VARIABLES, {}, profiles.get(selected ?? 'default') ?? {})]
    : (selected === undefined ? names : [selected]).map((profile) => accountOf(profile, paths.join(', '), { profile }))
  if (named !== undefined && names.includes(named) && !accounts.some(({ name }) => name === named)) {
    accounts.push(accountOf(named, paths.join(', '), { profile: named }))
  }
  // CloudShell and containers name the source of their role's credentials in the environment.
  const variable = Object.keys(environment).find((name) =>
    /^AWS_(CONTAINER_CREDENTIALS_\w+_URI|WEB_IDENTITY_TOKEN_FILE)$/.test(name),
  )
  if (accounts.length === 0 && variable !== undefined) {
    accounts.push(accountOf('aws', variable, {}, profiles.get('default') ?? {}))
  }
  return { accounts, searched: [KEY_VARIABLES, ...paths] }
}

/** Resolves the region, the endpoint and the CA bundle in the AWS CLI's order. */
function connectionOf(
  environment: Environment,
  profile: AwsProfile = {},
  profiles: ReadonlyMap<string, AwsProfile>,
): DriverSettings {
  const isIgnored = environment['AWS_IGNORE_CONFIGURED_ENDPOINT_URLS'] ?? profile['ignore_configured_endpoint_urls']
  const endpoint =
    environment['AWS_ENDPOINT_URL_EC2'] ||
    environment['AWS_ENDPOINT_URL'] ||
    profiles.get(`services.${profile['services']}`)?.['ec2.endpoint_url'] ||
    profile['endpoint_url']
  const values = {
    region: environment['AWS_REGION'] || environment['AWS_DEFAULT_REGION'] || profile['region'],
    endpoint: isIgnored?.toLowerCase() === 'true' ? undefined : endpoint,
    certificates: environment['AWS_CA_BUNDLE'] || profile['ca_bundle'],
  }
  return Object.fromEntries(Object.entries(values).flatMap(([key, value]) => (value ? [[key, value]] : [])))
}

function problemOf(
  name: string | undefined,
  profile: AwsProfile | undefined,
  settings: DriverSettings,
): LocalAccount['problem'] {
  const option = name === undefined ? '' : ` --profile ${name}`
  if (profile === undefined) {
    return {
      message: `AWS profile ${name} does not exist`,
      hint: 'Check AWS_PROFILE with: aws configure list-profiles',
    }
  }
  if (name !== undefined && profile['role_arn'] !== undefined && profile['mfa_serial'] !== undefined) {
    return {
      message: `AWS profile ${name} needs an MFA code, which Muster cannot prompt for`,
      hint: `Run this first: eval "$(aws configure export-credentials${option} --format env)"`,
    }
  }
  if (settings['region'] !== undefined) return undefined
  return {
    message: 'No AWS region is configured',
    hint: `Set AWS_REGION, or run for example: aws configure set region eu-west-1${option}`,
  }
}
