import { Secret } from '@muster/protocol/secret.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { parse } from 'yaml'

/** Credentials for Keystone. */
export interface OpenstackCredentials {
  /** Versioned Keystone URL, such as `https://HOST:5000/v3`. */
  readonly authUrl: string
  readonly region: string | undefined
  readonly login: ApplicationCredential | PasswordLogin
}

/** An application credential. It is bound to one project, so no project is specified. */
export interface ApplicationCredential {
  readonly type: 'application-credential'
  readonly id: string
  readonly secret: Secret
}

/** A user's password and the project to scope the token to. */
export interface PasswordLogin {
  readonly type: 'password'
  readonly user: KeystoneRef
  readonly password: Secret
  readonly project: KeystoneRef
}

/** A user or project, identified by ID or by name and domain. */
export type KeystoneRef = { readonly id: string } | { readonly name: string; readonly domain: Domain }

/** A Keystone domain, identified by ID or name. */
export type Domain = { readonly id: string } | { readonly name: string }

/** `OS_*` variables, as set by openrc files. */
export type OpenstackVariables = Readonly<Record<string, string | undefined>>

/**
 * Parses a `clouds.yaml` or openrc file.
 *
 * @param cloud - the entry to use; optional if the file has only one
 * @param path - used in error messages
 * @throws {ConfigError} invalid, missing
 */
export function decodeCredentials(text: string, cloud: string | undefined, path: string): OpenstackCredentials {
  const variables = /^\s*(export\s+)?OS_\w+=/m.test(text) ? readOpenrc(text) : readCloudsYaml(text, cloud, path)
  return credentialsFrom(variables, path)
}

/** Builds credentials from `OS_*` variables. @param source - where they came from, for error messages */
export function credentialsFrom(variables: OpenstackVariables, source: string): OpenstackCredentials {
  const requireVariable = (...keys: readonly string[]) => {
    const value = keys.map((key) => variables[key]).find((found) => found !== undefined && found !== '')
    if (value !== undefined) return value
    throw new ConfigError('missing', `${source}: ${keys.join(' or ')} is missing`, {
      hint: "Download an application credential file from the cloud's dashboard. It contains all required values.",
    })
  }
  const readRef = (kind: 'USER' | 'PROJECT'): KeystoneRef => {
    const id = variables[`OS_${kind}_ID`]
    if (id !== undefined && id !== '') return { id }
    const name =
      kind === 'USER'
        ? requireVariable('OS_USERNAME', 'OS_USER_ID')
        : requireVariable('OS_PROJECT_NAME', 'OS_PROJECT_ID')
    return { name, domain: domainOf(variables, kind) }
  }
  const authUrl = withVersion(requireVariable('OS_AUTH_URL'), source)
  const region = variables['OS_REGION_NAME'] || undefined
  if (variables['OS_APPLICATION_CREDENTIAL_ID']) {
    const secret = new Secret(requireVariable('OS_APPLICATION_CREDENTIAL_SECRET'))
    const id = variables['OS_APPLICATION_CREDENTIAL_ID']
    return { authUrl, region, login: { type: 'application-credential', id, secret } }
  }
  const password = new Secret(requireVariable('OS_PASSWORD', 'OS_APPLICATION_CREDENTIAL_ID'))
  return { authUrl, region, login: { type: 'password', user: readRef('USER'), password, project: readRef('PROJECT') } }
}

function domainOf(variables: OpenstackVariables, kind: 'USER' | 'PROJECT'): Domain {
  const id = variables[`OS_${kind}_DOMAIN_ID`] || variables['OS_DOMAIN_ID']
  const name = variables[`OS_${kind}_DOMAIN_NAME`] || variables['OS_DOMAIN_NAME']
  if (id) return { id }
  return name ? { name } : { id: 'default' }
}

function withVersion(address: string, source: string): string {
  if (!URL.canParse(address) || !/^https?:$/.test(new URL(address).protocol)) {
    throw new ConfigError('invalid', `${source}: OS_AUTH_URL must be an http or https URL`)
  }
  const bare = address.replace(/\/+$/, '').replace(/\/v2\.0$/, '')
  return bare.endsWith('/v3') ? bare : `${bare}/v3`
}

/**
 * Variables are not expanded. A value that refers to another variable, like openrc's password prompt, counts as
 * missing.
 */
function readOpenrc(text: string): OpenstackVariables {
  const lines = text.matchAll(/^\s*(?:export\s+)?(OS_\w+)=(?:"([^"\n]*)"|'([^'\n]*)'|([^\s"'#]*))/gm)
  return Object.fromEntries(
    [...lines]
      .map(([, name = '', quoted, single, plain]) => [name, quoted ?? single ?? plain ?? ''] as const)
      .filter(([, value]) => !value.startsWith('$')),
  )
}

function readCloudsYaml(text: string, requested: string | undefined, path: string): OpenstackVariables {
  const clouds = recordOf(recordOf(parseYaml(text, path))?.['clouds'])
  const cloudNames = Object.keys(clouds ?? {})
  const name = requested ?? (cloudNames.length === 1 ? cloudNames[0] : undefined)
  const cloud = name === undefined ? undefined : recordOf(clouds?.[name])
  if (cloud === undefined) {
    throw new ConfigError('invalid', `${path} has no cloud ${name ?? 'to use by default'}`, {
      hint:
        cloudNames.length === 0
          ? 'It must be a clouds.yaml or openrc file.'
          : `Set "cloud" to one of: ${cloudNames.join(', ')}.`,
    })
  }
  const entries = Object.entries({ ...cloud, ...recordOf(cloud['auth']) })
  return Object.fromEntries(
    entries.flatMap(([key, value]) =>
      typeof value === 'string' || typeof value === 'number' ? [[`OS_${key.toUpperCase()}`, String(value)]] : [],
    ),
  )
}

function parseYaml(text: string, path: string): unknown {
  try {
    return parse(text, { maxAliasCount: 10 })
  } catch {
    // Drop the parser's message: it quotes the line, which may contain the password.
    throw new ConfigError('invalid', `${path} is neither YAML nor an openrc file`)
  }
}

function recordOf(value: unknown): Readonly<Record<string, unknown>> | undefined {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? { ...value } : undefined
}
