import { parseJson } from '@muster/protocol/encoding/json.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import { type Static, Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import { type CloudHttp, type CloudResponse, createCloudHttp } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import type { DriverContext } from '../driver.ts'
import {
  type CredentialSettings,
  type KeystoneRef,
  type Login,
  loadCredentials,
  type OidcLogin,
  type OpenstackCredentials,
  type Scope,
} from './openstack-credentials.ts'
import { toCloudError } from './openstack-error.ts'

const Projects = Type.Object({ projects: Type.Array(Type.Object({ name: Type.String() })) })
const MAX_NAMES = 20

/** The OpenStack services that the driver uses, by their type in the Keystone catalog. Cinder has several. */
export type ServiceType = 'compute' | 'network' | 'image' | 'volume'

type RequiredService = Exclude<ServiceType, 'volume'>

/** The types under which catalogs list version 3 of Cinder's API, preferred first. */
const VOLUME_TYPES = ['block-storage', 'volumev3', 'block-store']

const Token = Type.Object({
  token: Type.Object({
    user: Type.Optional(Type.Object({ id: Type.String(), name: Type.Optional(Type.String()) })),
    project: Type.Optional(Type.Object({ id: Type.String(), name: Type.String() })),
    roles: Type.Optional(Type.Array(Type.Object({ name: Type.String() }))),
    application_credential: Type.Optional(Type.Object({ restricted: Type.Optional(Type.Boolean()) })),
    catalog: Type.Optional(
      Type.Array(
        Type.Object({
          type: Type.String(),
          endpoints: Type.Array(
            Type.Object({
              interface: Type.String(),
              region: Type.Optional(Type.Union([Type.String(), Type.Null()])),
              url: Type.String(),
            }),
          ),
        }),
      ),
    ),
  }),
})

type Catalog = NonNullable<Static<typeof Token>['token']['catalog']>

/** An authenticated Keystone session. */
export interface Session {
  readonly token: Secret
  /** Keystone's versioned URL. */
  readonly authUrl: string
  /** Both are empty if Keystone does not report them. */
  readonly user: { readonly id: string; readonly name: string }
  readonly project: { readonly id: string; readonly name: string }
  /** The user's roles in the project. Empty if Keystone does not report them. */
  readonly roles: readonly string[]
  /** Whether the login is an application credential that may not create or delete others. */
  readonly isRestricted: boolean
  readonly region: string
  /** The versioned base URL of each service. Not every cloud has volumes. */
  readonly services: Readonly<Record<RequiredService, string> & { volume?: string }>
}

/** Selects which endpoints in the Keystone catalog to use. */
export interface EndpointFilter {
  readonly region: string | undefined
  readonly interface: OpenstackCredentials['interface']
  /** URLs that replace those of the catalog, by service type. */
  readonly overrides?: OpenstackCredentials['endpointOverrides']
}

/** The settings that take precedence over the credentials file. */
export interface EndpointSettings {
  readonly region: string | undefined
  readonly interface: OpenstackCredentials['interface'] | undefined
}

/** Shares one session among all requests. */
export interface Keystone {
  /** Returns the session. Authenticates first if there is none, or if the current one is `rejectedSession`. */
  session(rejectedSession: Session | undefined, signal: AbortSignal): Promise<Session>
}

/** Reads the credentials and prepares a session. It sends no request. @throws {ConfigError} unreadable, invalid, missing */
export async function connectOpenstack(
  settings: CredentialSettings & EndpointSettings,
  { clock, environment, isRetrying }: Omit<DriverContext, 'stateFolder'>,
): Promise<{ readonly credentials: OpenstackCredentials; readonly http: CloudHttp; readonly keystone: Keystone }> {
  const loaded = await loadCredentials(settings, environment)
  const credentials = { ...loaded, ...filterOf(loaded, settings) }
  const { ca, client, isInsecure } = credentials.tls ?? {}
  const clientCertificate = client && { certificate: client.reveal(), key: client.reveal() }
  const http = createCloudHttp({
    clock,
    environment,
    isRetrying,
    ...withoutUndefined({ ca, clientCertificate, isInsecure }),
  })
  return { credentials, http, keystone: createKeystone(credentials, settings, http) }
}

function filterOf(credentials: OpenstackCredentials, settings: EndpointSettings) {
  return { region: settings.region ?? credentials.region, interface: settings.interface ?? credentials.interface }
}

/** Creates the session cache. @throws {CloudError} auth; denied - no project; invalid - the catalog lacks a service */
export function createKeystone(
  credentials: OpenstackCredentials,
  settings: EndpointSettings,
  http: CloudHttp,
): Keystone {
  const filter = { ...filterOf(credentials, settings), overrides: credentials.endpointOverrides }
  const mutex = createMutex()
  let current: Session | undefined
  return {
    session: (rejectedSession, signal) =>
      mutex(async () => {
        if (current === undefined || current === rejectedSession)
          current = await signIn(credentials, filter, http, signal)
        return current
      }),
  }
}

async function signIn(
  credentials: OpenstackCredentials,
  filter: EndpointFilter,
  http: CloudHttp,
  signal: AbortSignal,
): Promise<Session> {
  const requestToken = (body: unknown) =>
    http({
      method: 'POST',
      url: `${credentials.authUrl}/auth/tokens`,
      headers: { 'content-type': 'application/json', accept: 'application/json' },
      body: JSON.stringify(body),
      isRepeatable: true,
      signal,
    })
  const login =
    credentials.login.type === 'oidc-access-token'
      ? await exchangeAccessToken(credentials.authUrl, credentials.login, http, signal)
      : credentials.login
  const response = await requestToken(signInBody(login))
  if (response.status !== 201) {
    if (response.status === 401 && login.type !== 'application-credential' && login.project !== undefined) {
      const signInUnscoped = () => requestToken({ auth: { identity: identityOf(login), scope: 'unscoped' } })
      const reason = await diagnoseProjectAccess(credentials, login.project, signInUnscoped, http, signal)
      if (reason !== undefined) throw reason
    }
    // Keystone reports a token that it does not know as not found.
    if (login.type === 'token' && [401, 404].includes(response.status)) {
      throw new CloudError('auth', 'Keystone rejected the token, which may have expired', {
        hint: 'Get a new one: openstack token issue',
      })
    }
    const secret = 'password' in login ? login.password : 'secret' in login ? login.secret : login.token
    throw toCloudError(response, { service: 'keystone', isRepeatable: true, secrets: [secret.reveal()] })
  }
  const { token } = decodeResponse(Token, parseJson(response.text), 'keystone')
  if (token.project === undefined) {
    throw new CloudError('denied', 'These credentials are not scoped to a project', {
      hint: 'Set OS_PROJECT_NAME or OS_PROJECT_ID.',
    })
  }
  const roles = (token.roles ?? []).map(({ name }) => name)
  const endpoints = chooseServices(token.catalog ?? [], filter, token.project.id)
  const user = { id: '', name: '', ...token.user }
  const isRestricted = token.application_credential?.restricted === true
  const { authUrl } = credentials
  return { token: tokenIn(response), authUrl, user, project: token.project, roles, isRestricted, ...endpoints }
}

function tokenIn({ headers }: CloudResponse): Secret {
  const text = headers['x-subject-token']
  if (typeof text !== 'string') throw new CloudError('unavailable', 'keystone returned no token')
  return new Secret(text)
}

/** A login that Keystone accepts directly. */
type DirectLogin = Exclude<Login, OidcLogin>

/** Trades an access token for an unscoped Keystone token. */
async function exchangeAccessToken(
  authUrl: string,
  { identityProvider, protocol, token, project, trust }: OidcLogin,
  http: CloudHttp,
  signal: AbortSignal,
): Promise<DirectLogin> {
  const provider = `${encodeURIComponent(identityProvider)}/protocols/${encodeURIComponent(protocol)}`
  const url = `${authUrl}/OS-FEDERATION/identity_providers/${provider}/auth`
  const headers = { authorization: `Bearer ${token.reveal()}`, accept: 'application/json' }
  const response = await http({ method: 'POST', url, headers, body: '', isRepeatable: true, signal })
  if (response.status < 300) return { type: 'token', token: tokenIn(response), project, trust }
  // A web server in front of Keystone may redirect to a login page instead.
  if (response.status === 401 || response.status < 400) {
    throw new CloudError('auth', `Keystone rejected the access token of ${identityProvider}, which may have expired`, {
      hint: 'Get a new access token, and set OS_ACCESS_TOKEN to it.',
    })
  }
  throw toCloudError(response, { service: 'keystone', isRepeatable: true, secrets: [token.reveal()] })
}

function signInBody(login: DirectLogin): unknown {
  return { auth: { identity: identityOf(login), ...(login.type === 'application-credential' ? {} : scopeOf(login)) } }
}

function identityOf(login: DirectLogin): object {
  if (login.type === 'token') return { methods: ['token'], token: { id: login.token.reveal() } }
  if (login.type === 'password') {
    return { methods: ['password'], password: { user: { ...toApiRef(login.user), password: login.password.reveal() } } }
  }
  const identity = 'id' in login ? { id: login.id } : { name: login.name, user: toApiRef(login.user) }
  return { methods: ['application_credential'], application_credential: { ...identity, secret: login.secret.reveal() } }
}

function scopeOf({ project, trust }: Scope): object {
  if (trust !== undefined) return { scope: { 'OS-TRUST:trust': { id: trust } } }
  return project === undefined ? {} : { scope: { project: toApiRef(project) } }
}

function toApiRef(item: KeystoneRef): object {
  return 'id' in item ? { id: item.id } : { name: item.name, domain: item.domain }
}

/**
 * Picks the region and service endpoints from the catalog.
 *
 * @throws {CloudError} invalid - a service is missing, or there are several regions and none is configured
 */
export function chooseServices(
  catalog: Catalog,
  filter: EndpointFilter,
  projectId = '',
): Pick<Session, 'region' | 'services'> {
  const endpoints = catalog.flatMap(({ type, endpoints: all }) => all.map((item) => ({ type, ...item })))
  const regions = new Set(endpoints.filter(({ type }) => type === 'compute').map(({ region }) => region ?? ''))
  const region = filter.region ?? (regions.size === 1 ? [...regions][0] : undefined)
  if (region === undefined || !regions.has(region)) {
    throw new CloudError('invalid', `The account has ${regions.size} compute regions`, {
      hint: `Set "region" to one of: ${[...regions].join(', ') || '(none)'}.`,
    })
  }
  const endpointOf = (type: string) =>
    filter.overrides?.[type] ??
    endpoints.find(
      (item) => item.type === type && (item.region ?? '') === region && item.interface === filter.interface,
    )?.url
  const find = (requested: RequiredService) => {
    const found = endpointOf(requested)
    if (found !== undefined) return serviceRoot(requested, found)
    throw new CloudError('invalid', `Region ${region} has no ${filter.interface} endpoint for ${requested}`, {
      hint: 'Set "interface" to a different value: public, internal or admin.',
    })
  }
  const cinder = VOLUME_TYPES.map(endpointOf).find((found) => found !== undefined)
  // Before Yoga (2022), Cinder requires the project ID in its URLs.
  const volume = cinder === undefined ? {} : { volume: `${serviceRoot('volume', cinder)}/${projectId}` }
  return { region, services: { compute: find('compute'), network: find('network'), image: find('image'), ...volume } }
}

const VERSIONS: Readonly<Record<ServiceType, string>> = { compute: 'v2.1', network: 'v2.0', image: 'v2', volume: 'v3' }

/** Normalizes an endpoint URL. Catalogs list them with or without a version, and Nova's may end in a project ID. */
export function serviceRoot(type: ServiceType, address: string): string {
  return `${address.replace(/\/+$/, '').replace(/\/v\d[\d.]*(\/[^/]+)?$/, '')}/${VERSIONS[type]}`
}

/**
 * Diagnoses a failed login. Keystone returns the same error for a wrong password and for a project in which the user
 * has no role, so this retries without a project.
 *
 * @param signInWithout - requests an unscoped token
 * @returns an error about the project, or undefined if the password is wrong or the cause is unknown
 */
async function diagnoseProjectAccess(
  { authUrl }: Pick<OpenstackCredentials, 'authUrl'>,
  project: KeystoneRef,
  signInUnscoped: () => ReturnType<CloudHttp>,
  http: CloudHttp,
  signal: AbortSignal,
): Promise<CloudError | undefined> {
  const { status, headers } = await signInUnscoped()
  const token = headers['x-subject-token']
  if (status !== 201 || typeof token !== 'string') return undefined
  const url = `${authUrl}/auth/projects`
  const response = await http({ method: 'GET', url, headers: { 'x-auth-token': token }, isRepeatable: true, signal })
  if (response.status !== 200) return undefined
  const { projects } = decodeResponse(Projects, parseJson(response.text), 'keystone')
  const names = projects.slice(0, MAX_NAMES).map(({ name }) => name)
  const requested = 'id' in project ? project.id : project.name
  return new CloudError('denied', `The credentials are valid, but this user has no role in project ${requested}`, {
    hint:
      names.length === 0
        ? 'Ask an administrator for the `member` role in that project.'
        : `Use one of: ${names.join(', ')}. Or ask an administrator for the \`member\` role in that project.`,
  })
}
