import { parseJson } from '@muster/protocol/encoding/json.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import { type Static, Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudHttp } from '../../http/cloud-http.ts'
import { decodeAnswer } from '../../http/decode-answer.ts'
import type { Named, OpenstackCredentials, PasswordLogin } from './openstack-credentials.ts'
import { refusalOf } from './openstack-error.ts'
import { explainProject } from './usable-projects.ts'

/** The services that are used, by their types in the catalog. */
export type ServiceType = 'compute' | 'network' | 'image'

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

/** The result of signing in. */
export interface Session {
  readonly token: Secret
  readonly project: { readonly id: string; readonly name: string }
  /** Names of what the user is in the project; empty when keystone does not tell. */
  readonly roles: readonly string[]
  readonly region: string
  /** Where each service is, with its version. */
  readonly services: Readonly<Record<ServiceType, string>>
}

/** Which of the addresses in the catalog are used. */
export interface CatalogChoice {
  readonly region: string | undefined
  readonly interface: 'public' | 'internal' | 'admin'
}

/** Keeps one session for all requests. */
export interface Keystone {
  /** The session; signs in when there is none yet, or when the one there is was `refused`. */
  session(refused: Session | undefined, signal: AbortSignal): Promise<Session>
}

/** @throws {CloudError} auth, denied - no project; invalid - the catalog lacks a service */
export function createKeystone(credentials: OpenstackCredentials, choice: CatalogChoice, http: CloudHttp): Keystone {
  const inTurn = createMutex()
  let current: Session | undefined
  return {
    session: (refused, signal) =>
      inTurn(async () => {
        if (current === undefined || current === refused) current = await signIn(credentials, choice, http, signal)
        return current
      }),
  }
}

async function signIn(
  credentials: OpenstackCredentials,
  choice: CatalogChoice,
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
  const answer = await requestToken(signInBody(credentials))
  const { login } = credentials
  const secret = login.type === 'password' ? login.password : login.secret
  if (answer.status !== 201) {
    if (answer.status === 401 && login.type === 'password') {
      const signInWithout = () => requestToken({ auth: { identity: passwordOf(login), scope: 'unscoped' } })
      const reason = await explainProject(credentials, login, signInWithout, http, signal)
      if (reason !== undefined) throw reason
    }
    throw refusalOf(answer, { service: 'keystone', isRepeatable: true, secrets: [secret.reveal()] })
  }
  const { token } = decodeAnswer(Token, parseJson(answer.text), 'keystone')
  const text = answer.headers['x-subject-token']
  if (typeof text !== 'string') throw new CloudError('unavailable', 'keystone gave no token')
  if (token.project === undefined) {
    throw new CloudError('denied', 'These credentials belong to no project', {
      hint: 'Set OS_PROJECT_NAME or OS_PROJECT_ID.',
    })
  }
  const roles = (token.roles ?? []).map(({ name }) => name)
  return { token: new Secret(text), project: token.project, roles, ...chooseServices(token.catalog ?? [], choice) }
}

/** The body of `POST /v3/auth/tokens`. */
export function signInBody({ login }: OpenstackCredentials): unknown {
  if (login.type === 'application-credential') {
    const credential = { id: login.id, secret: login.secret.reveal() }
    return { auth: { identity: { methods: ['application_credential'], application_credential: credential } } }
  }
  return { auth: { identity: passwordOf(login), scope: { project: named(login.project) } } }
}

function passwordOf({ user, password }: PasswordLogin): object {
  return { methods: ['password'], password: { user: { ...named(user), password: password.reveal() } } }
}

function named(one: Named): object {
  return 'id' in one ? { id: one.id } : { name: one.name, domain: one.domain }
}

/** @throws {CloudError} invalid - a service is missing, or no region is chosen where there are several */
export function chooseServices(catalog: Catalog, choice: CatalogChoice): Pick<Session, 'region' | 'services'> {
  const endpoints = catalog.flatMap(({ type, endpoints: all }) => all.map((one) => ({ type, ...one })))
  const regions = new Set(endpoints.filter(({ type }) => type === 'compute').map(({ region }) => region ?? ''))
  const region = choice.region ?? (regions.size === 1 ? [...regions][0] : undefined)
  if (region === undefined || !regions.has(region)) {
    throw new CloudError('invalid', `The account has ${regions.size} regions with machines`, {
      hint: `Set region to one of: ${[...regions].join(', ') || '(none)'}.`,
    })
  }
  const find = (wanted: ServiceType) => {
    const found = endpoints.find(
      (one) => one.type === wanted && (one.region ?? '') === region && one.interface === choice.interface,
    )
    if (found !== undefined) return serviceRoot(wanted, found.url)
    throw new CloudError('invalid', `Region ${region} has no ${choice.interface} address for ${wanted}`, {
      hint: 'Set interface to another one.',
    })
  }
  return { region, services: { compute: find('compute'), network: find('network'), image: find('image') } }
}

const VERSIONS: Readonly<Record<ServiceType, string>> = { compute: 'v2.1', network: 'v2.0', image: 'v2' }

/** Catalogs give addresses with or without the version, those of nova sometimes with the project behind it. */
export function serviceRoot(type: ServiceType, address: string): string {
  return `${address.replace(/\/+$/, '').replace(/\/v\d[\d.]*(\/[^/]+)?$/, '')}/${VERSIONS[type]}`
}
