import { hash } from 'node:crypto'
import { dirname, join, posix, resolve } from 'node:path'
import { Secret } from '@muster/protocol/secret.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { stringify } from 'yaml'
import { type AgentCredential, GATEWAY_CREDENTIALS_FOLDER } from '../../cloud/infrastructure.ts'
import { certificatesIn, parseClientYaml, readClientFile, requireBeside } from '../settings/client-files.ts'
import { readCredentialsFile } from '../settings/credentials-file.ts'
import { resolveCloud } from './clouds-yaml.ts'
import { isOpenrc, readOpenrc } from './openrc.ts'
import type { OpenstackSettings } from './openstack-settings.ts'

/** Credentials for Keystone, and how to reach the cloud. */
export interface OpenstackCredentials {
  /** Versioned Keystone URL, such as `https://HOST:5000/v3`. */
  readonly authUrl: string
  readonly region: string | undefined
  readonly interface: 'public' | 'internal' | 'admin'
  /** URLs that replace those of the catalog, by service type. */
  readonly endpointOverrides: Readonly<Record<string, string>>
  readonly login: Login
  readonly tls?: TlsAccess
}

/** What TLS connections need, as PEM text. */
export interface TlsAccess {
  readonly ca: string | undefined
  /** The client certificate and its key. */
  readonly client: Secret | undefined
  /** Whether the user has turned off the verification of the cloud's certificates. */
  readonly isInsecure: boolean
}

/** A way to sign in. */
export type Login = ApplicationCredential | PasswordLogin | TokenLogin | OidcLogin

/** An application credential. It is bound to one project, so no project is specified. */
export type ApplicationCredential = { readonly type: 'application-credential'; readonly secret: Secret } & (
  | { readonly id: string }
  | { readonly name: string; readonly user: KeystoneRef }
)

/** What to scope a token to. Without either, Keystone uses the user's default project. */
export interface Scope {
  readonly project: KeystoneRef | undefined
  readonly trust?: string | undefined
}

/** A user's password. */
export interface PasswordLogin extends Scope {
  readonly type: 'password'
  readonly user: KeystoneRef
  readonly password: Secret
}

/** A Keystone token, which expires within hours. */
export interface TokenLogin extends Scope {
  readonly type: 'token'
  readonly token: Secret
}

/** An access token of an OpenID Connect provider such as EGI Check-in, which expires within hours. */
export interface OidcLogin extends Scope {
  readonly type: 'oidc-access-token'
  readonly token: Secret
  readonly identityProvider: string
  readonly protocol: string
}

/** A user or project, identified by ID or by name and domain. */
export type KeystoneRef = { readonly id: string } | { readonly name: string; readonly domain: Domain }

/** A Keystone domain, identified by ID or name. */
export type Domain = { readonly id: string } | { readonly name: string }

/** `OS_*` variables, as set by openrc files. */
export type OpenstackVariables = Readonly<Record<string, string | undefined>>

/** The settings that say where the credentials are. */
export type CredentialSettings = Pick<
  OpenstackSettings,
  | 'credentials'
  | 'secure_file'
  | 'profiles_file'
  | 'self_contained'
  | 'check_permissions'
  | 'cloud'
  | 'region'
  | 'certificates'
>

/** The values of `auth_type` that are supported. Keystone has had no version 2 since 2018, so version 3 is used. */
const AUTH_TYPES: ReadonlyMap<string, Login['type']> = new Map([
  ['password', 'password'],
  ['v2password', 'password'],
  ['v3password', 'password'],
  ['v3applicationcredential', 'application-credential'],
  ['token', 'token'],
  ['v3token', 'token'],
  ['v3oidcaccesstoken', 'oidc-access-token'],
])

const SECRETS = {
  password: { variable: 'OS_PASSWORD', label: 'password' },
  'application-credential': { variable: 'OS_APPLICATION_CREDENTIAL_SECRET', label: 'application credential secret' },
  token: { variable: 'OS_TOKEN', label: 'token' },
  'oidc-access-token': { variable: 'OS_ACCESS_TOKEN', label: 'OIDC access token' },
} as const

/** The variables that decide who receives a secret, or the token that it yields. */
const RECIPIENT = /^OS_(AUTH_URL|\w+_ENDPOINT_OVERRIDE|VERIFY|INSECURE|CACERT)$/

const OVERRIDABLE_SERVICES = ['compute', 'network', 'image', 'block-storage']

/** Reads the configured files, or else the environment. @throws {ConfigError} unreadable, invalid, missing */
export async function loadCredentials(
  settings: CredentialSettings,
  environment: OpenstackVariables,
): Promise<OpenstackCredentials> {
  const source = settings.credentials ?? 'the environment'
  const variables = await readVariables(settings, environment)
  const { target, variable } = secretOf(variables, settings, environment)
  const complete = { ...variables, [target]: variables[target] || environment[variable] }
  return { ...credentialsFrom(complete, source), tls: await readTls(variables, settings, environment) }
}

/** Reads the configured files as `OS_*` variables. @throws {ConfigError} unreadable, invalid */
export async function readVariables(
  settings: CredentialSettings,
  environment: OpenstackVariables,
): Promise<OpenstackVariables> {
  const { credentials: path, check_permissions: mustBePrivate } = settings
  const withAliases = (variables: OpenstackVariables) => ({
    ...variables,
    OS_TOKEN: variables['OS_TOKEN'] || variables['OS_AUTH_TOKEN'],
  })
  if (path === undefined) return withAliases(environment)
  const text = await readCredentialsFile(path, mustBePrivate)
  if (isOpenrc(text)) return withAliases(readOpenrc(text, settings.self_contained ? { HOME: '~' } : environment))
  const read = async (file: string | undefined, isSecret: boolean) => {
    if (file === undefined) return {}
    if (settings.self_contained) await requireBeside(path, file)
    return parseClientYaml(await readCredentialsFile(file, isSecret && mustBePrivate), file)
  }
  const files = {
    clouds: parseClientYaml(text, path),
    secure: await read(settings.secure_file, true),
    profiles: await read(settings.profiles_file, false),
  }
  return withAliases(resolveCloud(files, settings, path))
}

/**
 * Names the secret of a login (`target`), and the environment variable that supplies it if the file does not.
 *
 * @throws {ConfigError} invalid - the auth type is not supported
 */
export function secretOf(variables: OpenstackVariables, settings: CredentialSettings, environment: OpenstackVariables) {
  const { variable: target, label } = SECRETS[loginTypeOf(variables, settings.credentials ?? 'the environment')]
  if (settings.self_contained) {
    // The name depends on the servers, so that a file with other servers cannot claim the value.
    const recipients = Object.entries(variables).filter(([name]) => RECIPIENT.test(name))
    const digest = hash('sha256', JSON.stringify(recipients.toSorted())).slice(0, 20).toUpperCase()
    return { target, label, variable: `MUSTER_${digest}_${target}` }
  }
  // After sourcing the openrc of another cloud, the usual variable has a secret that this cloud must not get.
  const hostIn = (values: OpenstackVariables) => URL.parse(values['OS_AUTH_URL'] ?? '')?.host
  const isForeign = hostIn(environment) !== undefined && hostIn(environment) !== hostIn(variables)
  return { target, label, variable: isForeign ? `MUSTER_${target}` : target }
}

function loginTypeOf(variables: OpenstackVariables, source: string): Login['type'] {
  const named = variables['OS_AUTH_TYPE'] || variables['OS_AUTH_PLUGIN']
  if (!named) {
    if (variables['OS_PASSWORD']) return 'password'
    if (variables['OS_APPLICATION_CREDENTIAL_ID'] || variables['OS_APPLICATION_CREDENTIAL_NAME']) {
      return 'application-credential'
    }
    return variables['OS_TOKEN'] ? 'token' : 'password'
  }
  const type = AUTH_TYPES.get(named)
  if (type !== undefined) return type
  throw new ConfigError('invalid', `${source}: the auth type ${named} is not supported`, {
    hint: 'Create an application credential in the dashboard (Identity > Application Credentials), and use its clouds.yaml. Or use a token: export OS_TOKEN=$(openstack token issue -f value -c id) OS_AUTH_TYPE=token',
  })
}

/** Builds credentials from `OS_*` variables. @param source - where they came from, for error messages */
export function credentialsFrom(variables: OpenstackVariables, source: string): OpenstackCredentials {
  const optional = (...keys: readonly string[]) => keys.map((key) => variables[`OS_${key}`]).find((found) => found)
  const required = (...keys: readonly string[]) => {
    const value = optional(...keys)
    if (value !== undefined) return value
    throw new ConfigError('missing', `${source}: ${keys.map((key) => `OS_${key}`).join(' or ')} is missing`, {
      hint: "Download an application credential file from the cloud's dashboard. It contains all required values.",
    })
  }
  const domainOf = (kind: 'USER' | 'PROJECT'): Domain => {
    const candidates = [`${kind}_DOMAIN`, 'DOMAIN', 'DEFAULT_DOMAIN']
    const prefix = candidates.find((key) => optional(`${key}_ID`, `${key}_NAME`))
    if (prefix === undefined) return { id: optional('DEFAULT_DOMAIN') ?? 'default' }
    const id = optional(`${prefix}_ID`)
    return id === undefined ? { name: required(`${prefix}_NAME`) } : { id }
  }
  const user = (): KeystoneRef => {
    const id = optional('USER_ID')
    return id ? { id } : { name: optional('USER_NAME') ?? required('USERNAME', 'USER_ID'), domain: domainOf('USER') }
  }
  const [projectId, projectName] = [optional('PROJECT_ID', 'TENANT_ID'), optional('PROJECT_NAME', 'TENANT_NAME')]
  const byName = projectName === undefined ? undefined : { name: projectName, domain: domainOf('PROJECT') }
  const scope = { project: projectId === undefined ? byName : { id: projectId }, trust: optional('TRUST_ID') }
  const login = (): Login => {
    const type = loginTypeOf(variables, source)
    const secret = new Secret(required(SECRETS[type].variable.slice('OS_'.length)))
    if (type === 'password') return { type, user: user(), password: secret, ...scope }
    if (type === 'token') return { type, token: secret, ...scope }
    if (type === 'oidc-access-token') {
      const provider = { identityProvider: required('IDENTITY_PROVIDER'), protocol: required('PROTOCOL') }
      return { type, token: secret, ...provider, ...scope }
    }
    const id = optional('APPLICATION_CREDENTIAL_ID')
    if (id !== undefined) return { type, secret, id }
    return { type, secret, name: required('APPLICATION_CREDENTIAL_ID', 'APPLICATION_CREDENTIAL_NAME'), user: user() }
  }
  const overrides = OVERRIDABLE_SERVICES.map((type) => [type, optional(overrideKey(type).toUpperCase())])
  return {
    authUrl: withVersion(required('AUTH_URL'), source),
    region: optional('REGION_NAME'),
    interface: interfaceOf(optional('ENDPOINT_TYPE', 'INTERFACE') ?? 'public', source),
    endpointOverrides: Object.fromEntries(overrides.filter(([, url]) => url !== undefined)),
    login: login(),
  }
}

function overrideKey(serviceType: string): string {
  return `${serviceType.replace('-', '_')}_endpoint_override`
}

function interfaceOf(text: string, source: string): OpenstackCredentials['interface'] {
  const found = (['public', 'internal', 'admin'] as const).find((name) => text === name || text === `${name}URL`)
  if (found !== undefined) return found
  throw new ConfigError('invalid', `${source}: the interface must be public, internal or admin`)
}

function withVersion(address: string, source: string): string {
  if (!URL.canParse(address) || !/^https?:$/.test(new URL(address).protocol)) {
    throw new ConfigError('invalid', `${source}: OS_AUTH_URL must be an http or https URL`)
  }
  return `${address.replace(/\/+$/, '').replace(/\/v(2\.0|3(\.\d+)?)$/, '')}/v3`
}

async function readTls(
  variables: OpenstackVariables,
  { credentials, certificates, self_contained: isSelfContained }: CredentialSettings,
  environment: OpenstackVariables,
): Promise<TlsAccess> {
  const read = async (path: string | undefined, isSecret: boolean) => {
    if (!path) return undefined
    const expanded = path.startsWith('~/') ? join(environment['HOME'] ?? '~', path.slice(1)) : path
    // The official client resolves a relative path in the working directory, which is usually that of the file.
    // Another working directory may be a stranger's, so it counts only for a path that the user has given.
    const isFromFile = credentials !== undefined && Object.values(variables).includes(path)
    const absolute = resolve(dirname(credentials ?? '.'), expanded)
    if (isFromFile && isSecret && isSelfContained) await requireBeside(credentials, absolute)
    const text = (await readClientFile(absolute)) ?? (isFromFile ? undefined : await readClientFile(expanded))
    if (text !== undefined) return text
    throw new ConfigError('unreadable', `The certificate file ${path} does not exist`, {
      hint: `Correct the path in ${credentials ?? 'the environment'}.`,
    })
  }
  const isInsecure =
    certificates === undefined &&
    (/^(false|no|off)$/i.test(variables['OS_VERIFY'] ?? '') ||
      /^(true|yes|on|1)$/i.test(variables['OS_INSECURE'] ?? ''))
  const bundle =
    certificates ?? (variables['OS_CACERT'] || environment['OS_CACERT'] || environment['REQUESTS_CA_BUNDLE'])
  const certificate = await read(variables['OS_CERT'], true)
  const client = certificate && `${certificate}\n${(await read(variables['OS_KEY'], true)) ?? ''}`
  if (client?.includes('ENCRYPTED')) {
    throw new ConfigError('invalid', "The client certificate's key has a passphrase, which is not supported", {
      hint: 'Use a copy without one: openssl pkey -in KEY -out COPY',
    })
  }
  return {
    ca: isInsecure ? undefined : await read(bundle, false),
    client: client ? new Secret(client) : undefined,
    isInsecure,
  }
}

/**
 * Writes credentials as a `clouds.yaml` with its certificates, for a gateway's agent.
 *
 * @param folder - where the files will be stored
 */
export function agentCredentialOf(
  { authUrl, region, login, tls, endpointOverrides, interface: endpointInterface }: OpenstackCredentials,
  folder = GATEWAY_CREDENTIALS_FOLDER,
): AgentCredential {
  const { type, ...auth } = authOf(login)
  const cloud = {
    auth_type: type,
    auth: { auth_url: authUrl, ...auth },
    region_name: region,
    interface: endpointInterface,
    ...Object.fromEntries(Object.entries(endpointOverrides).map(([service, url]) => [overrideKey(service), url])),
    ...(tls?.isInsecure ? { verify: false } : {}),
    ...(tls?.ca === undefined ? {} : { cacert: posix.join(folder, 'ca.pem') }),
    ...(tls?.client === undefined ? {} : { cert: posix.join(folder, 'client.pem') }),
  }
  return {
    files: {
      'clouds.yaml': new Secret(stringify({ clouds: { muster: cloud } }, { defaultStringType: 'QUOTE_DOUBLE' })),
      ...(tls?.ca === undefined ? {} : { 'ca.pem': new Secret(certificatesIn(tls.ca)) }),
      ...(tls?.client === undefined ? {} : { 'client.pem': tls.client }),
    },
    settings: { credentials: posix.join(folder, 'clouds.yaml') },
  }
}

/** Returns the `auth` section of a login, and its `auth_type` as `type`. */
function authOf(login: Login): Readonly<Record<string, string | undefined>> {
  const refOf = (kind: 'user' | 'project', ref: KeystoneRef | undefined) => {
    if (ref === undefined) return {}
    if ('id' in ref) return { [`${kind}_id`]: ref.id }
    const [key, domain] = 'id' in ref.domain ? ['id', ref.domain.id] : ['name', ref.domain.name]
    return { [kind === 'user' ? 'username' : 'project_name']: ref.name, [`${kind}_domain_${key}`]: domain }
  }
  if (login.type === 'application-credential') {
    const identity =
      'id' in login
        ? { application_credential_id: login.id }
        : { application_credential_name: login.name, ...refOf('user', login.user) }
    return { type: 'v3applicationcredential', ...identity, application_credential_secret: login.secret.reveal() }
  }
  const scope = { ...refOf('project', login.project), trust_id: login.trust }
  if (login.type === 'password') {
    return { type: 'v3password', ...refOf('user', login.user), password: login.password.reveal(), ...scope }
  }
  if (login.type === 'token') return { type: 'v3token', token: login.token.reveal(), ...scope }
  const provider = { identity_provider: login.identityProvider, protocol: login.protocol }
  return { type: 'v3oidcaccesstoken', ...provider, access_token: login.token.reveal(), ...scope }
}
