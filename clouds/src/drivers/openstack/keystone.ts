import { parseJson } from '@muster/protocol/encoding/json.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import { type Static, Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudHttp } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import type { KeystoneRef, OpenstackCredentials, PasswordLogin } from './openstack-credentials.ts'
import { toCloudError } from './openstack-error.ts'
import { diagnoseProjectAccess } from './usable-projects.ts'

/** The OpenStack services that the driver uses, by their type in the Keystone catalog. Cinder has several. */
export type ServiceType = 'compute' | 'network' | 'image' | 'volume'

type RequiredService = Exclude<ServiceType, 'volume'>

/** The types under which catalogs list version 3 of Cinder's API, preferred first. */
const VOLUME_TYPES = ['block-storage', 'volumev3', 'block-store']

const Token = Type.Object({
  token: Type.Object({
    project: Type.Optional(Type.Object({ id: Type.String(), name: Type.String() })),
    roles: Type.Optional(Type.Array(Type.Object({ name: Type.String() }))),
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
  readonly project: { readonly id: string; readonly name: string }
  /** The user's roles in the project. Empty if Keystone does not report them. */
  readonly roles: readonly string[]
  readonly region: string
  /** The versioned base URL of each service. Not every cloud has volumes. */
  readonly services: Readonly<Record<RequiredService, string> & { volume?: string }>
}

/** Selects which endpoints in the Keystone catalog to use. */
export interface EndpointFilter {
  readonly region: string | undefined
  readonly interface: 'public' | 'internal' | 'admin'
}

/** Shares one session among all requests. */
export interface Keystone {
  /** Returns the session. Authenticates first if there is none, or if the current one is `rejectedSession`. */
  session(rejectedSession: Session | undefined, signal: AbortSignal): Promise<Session>
}

/** Creates the session cache. @throws {CloudError} auth; denied - no project; invalid - the catalog lacks a service */
export function createKeystone(credentials: OpenstackCredentials, filter: EndpointFilter, http: CloudHttp): Keystone {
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
  const response = await requestToken(signInBody(credentials))
  const { login } = credentials
  const secret = login.type === 'password' ? login.password : login.secret
  if (response.status !== 201) {
    if (response.status === 401 && login.type === 'password') {
      const signInUnscoped = () => requestToken({ auth: { identity: passwordOf(login), scope: 'unscoped' } })
      const reason = await diagnoseProjectAccess(credentials, login, signInUnscoped, http, signal)
      if (reason !== undefined) throw reason
    }
    throw toCloudError(response, { service: 'keystone', isRepeatable: true, secrets: [secret.reveal()] })
  }
  const { token } = decodeResponse(Token, parseJson(response.text), 'keystone')
  const text = response.headers['x-subject-token']
  if (typeof text !== 'string') throw new CloudError('unavailable', 'keystone returned no token')
  if (token.project === undefined) {
    throw new CloudError('denied', 'These credentials are not scoped to a project', {
      hint: 'Set OS_PROJECT_NAME or OS_PROJECT_ID.',
    })
  }
  const roles = (token.roles ?? []).map(({ name }) => name)
  const endpoints = chooseServices(token.catalog ?? [], filter, token.project.id)
  return { token: new Secret(text), project: token.project, roles, ...endpoints }
}

/** Builds the body of `POST /v3/auth/tokens`. */
export function signInBody({ login }: OpenstackCredentials): unknown {
  if (login.type === 'application-credential') {
    const credential = { id: login.id, secret: login.secret.reveal() }
    return { auth: { identity: { methods: ['application_credential'], application_credential: credential } } }
  }
  return { auth: { identity: passwordOf(login), scope: { project: toApiRef(login.project) } } }
}

function passwordOf({ user, password }: PasswordLogin): object {
  return { methods: ['password'], password: { user: { ...toApiRef(user), password: password.reveal() } } }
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
    endpoints.find(
      (item) => item.type === type && (item.region ?? '') === region && item.interface === filter.interface,
    )
  const find = (requested: RequiredService) => {
    const found = endpointOf(requested)
    if (found !== undefined) return serviceRoot(requested, found.url)
    throw new CloudError('invalid', `Region ${region} has no ${filter.interface} endpoint for ${requested}`, {
      hint: 'Set "interface" to a different value: public, internal or admin.',
    })
  }
  const cinder = VOLUME_TYPES.map(endpointOf).find((found) => found !== undefined)
  // Before Yoga (2022), Cinder requires the project ID in its URLs.
  const volume = cinder === undefined ? {} : { volume: `${serviceRoot('volume', cinder.url)}/${projectId}` }
  return { region, services: { compute: find('compute'), network: find('network'), image: find('image'), ...volume } }
}

const VERSIONS: Readonly<Record<ServiceType, string>> = { compute: 'v2.1', network: 'v2.0', image: 'v2', volume: 'v3' }

/** Normalizes an endpoint URL. Catalogs list them with or without a version, and Nova's may end in a project ID. */
export function serviceRoot(type: ServiceType, address: string): string {
  return `${address.replace(/\/+$/, '').replace(/\/v\d[\d.]*(\/[^/]+)?$/, '')}/${VERSIONS[type]}`
}
