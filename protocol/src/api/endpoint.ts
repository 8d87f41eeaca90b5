import type { Static, TObject, TSchema } from 'typebox'
import type { Scope } from '../wire/accounts/accounts.ts'
import { API_BASE } from '../wire/common.ts'
import { withoutUndefined } from '../without-undefined.ts'
import type { ApiRequest, CallOptions, Requester, Tagged } from './requester.ts'

/**
 * Who may call an endpoint.
 *
 * - `anybody`; `sameSite`: anybody, except from another site's page
 * - `account`, `operator`: a session, or a token with one of the endpoint's scopes
 * - `session`, `operatorSession`: a session only, for actions that could give a stolen token lasting access
 * - `marketReader`: an account, or anybody if the market is public
 * - `machine`; `machineIfAny`: a paired machine, or one without a token
 * - `agent`: the machine of the pairing in the path; `mailboxParty`: that machine or its claimant
 * - `cloudAgent`; `enrollment`: the bearer of an enrollment token
 */
export type EndpointAuth =
  | 'anybody'
  | 'sameSite'
  | 'account'
  | 'operator'
  | 'session'
  | 'operatorSession'
  | 'marketReader'
  | 'machine'
  | 'machineIfAny'
  | 'agent'
  | 'mailboxParty'
  | 'cloudAgent'
  | 'enrollment'

/** One JSON operation of the API. The coordinator's route, its OpenAPI entry and the client's method derive from it. */
export interface Endpoint {
  /** The OpenAPI operation ID. */
  readonly id: string
  /** The method, and the path under `API_BASE` with `:name` for each parameter. */
  readonly route: `${ApiRequest['method']} /${string}`
  readonly summary: string
  readonly auth: EndpointAuth
  /** A token needs one of these. @default any token */
  readonly scopes?: readonly [Scope, ...Scope[]]
  readonly params?: TObject
  readonly query?: TObject
  readonly body?: TSchema
  /** Whether it takes the ETag of an earlier read. */
  readonly ifMatch?: 'required' | 'optional'
  /** Whether it requires an Idempotency-Key, so that a retry has no additional effect. */
  readonly isIdempotent?: true
  /** @default 200, or 204 without a response */
  readonly status?: 201
  readonly response?: TSchema
  /** Makes the client return the response with its ETag, or only the items of a list that has a single page. */
  readonly returns?: 'tagged' | 'items'
  /** Time added to the client's timeout. A long poll adds its `waitMs` instead. */
  readonly extraMs?: number
}

/** Related endpoints, by the name of the client's method. */
export type Endpoints = Readonly<Record<string, Endpoint>>

/** How long the coordinator waits for a cloud agent to respond to a relayed request. */
export const AGENT_WAIT_MS = 10_000

/** The type of one of an endpoint's schemas, or `Absent` if it has none. */
export type EndpointPart<E, Key extends string, Absent = unknown> =
  E extends Record<Key, infer S extends TSchema> ? Static<S> : Absent

type PathArguments<Route, Params> = Route extends `${string}:${infer Name}/${infer Rest}`
  ? [Params[Name & keyof Params], ...PathArguments<Rest, Params>]
  : Route extends `${string}:${infer Name}`
    ? [Params[Name & keyof Params]]
    : []

/** Every field is optional, because a schema's type does not show which ones have defaults. */
type QueryOptions<Query> = { readonly [Name in keyof Query]?: Query[Name] | undefined }

type Arguments<E extends Endpoint> = [
  ...PathArguments<E['route'], EndpointPart<E, 'params'>>,
  ...(E extends { body: TSchema } ? [body: EndpointPart<E, 'body'>] : []),
  ...(E extends { ifMatch: 'required' } ? [etag: string] : []),
  options?: CallOptions & QueryOptions<EndpointPart<E, 'query'>>,
]

type Result<E, Response = EndpointPart<E, 'response', void>> = E extends { returns: 'tagged' }
  ? Tagged<Response>
  : E extends { returns: 'items' }
    ? Readonly<Response['items' & keyof Response]>
    : Response

/**
 * A method for each endpoint. It takes the path parameters in order, then the body and the ETag if the endpoint needs
 * them, then the query and the abort signal in one object. It throws `ApiError`.
 */
export type EndpointClient<Table extends Endpoints> = {
  readonly [Name in keyof Table]: (...args: Arguments<Table[Name]>) => Promise<Result<Table[Name]>>
}

/** Splits an endpoint's route. */
export function parseRoute({ route }: Endpoint): { readonly method: ApiRequest['method']; readonly path: string } {
  const [method, path] = route.split(' ') as [ApiRequest['method'], string]
  return { method, path }
}

/** Creates the methods for a table of endpoints. */
export function createEndpointClient<Table extends Endpoints>(
  requester: Requester,
  table: Table,
): EndpointClient<Table> {
  const methods = Object.entries(table).map(([name, endpoint]) => [
    name,
    (...args: unknown[]) => call(requester, endpoint, args),
  ])
  return Object.fromEntries(methods)
}

async function call(requester: Requester, endpoint: Endpoint, args: unknown[]): Promise<unknown> {
  const request = buildRequest(endpoint, args)
  const { response, returns } = endpoint
  if (response === undefined) return await requester.run(request)
  const tagged = await requester.send({ ...request, response })
  if (returns === 'tagged') return tagged
  return returns === 'items' ? (tagged.value as { items: unknown }).items : tagged.value
}

/** Consumes the arguments in the order of `Arguments`, which has checked their types. */
function buildRequest(endpoint: Endpoint, args: unknown[]): ApiRequest {
  const { method, path: pattern } = parseRoute(endpoint)
  const path = API_BASE + pattern.replaceAll(/:\w+/g, () => encodeURIComponent(String(args.shift())))
  const body = endpoint.body && (args.shift() as { readonly waitMs?: number })
  const ifMatch = endpoint.ifMatch === 'required' ? String(args.shift()) : undefined
  const options = (args.shift() ?? {}) as CallOptions & { readonly waitMs?: number } & ApiRequest['query']
  // Callers pass on larger objects as options, and their other fields must not end up in the URL.
  const query = Object.fromEntries(Object.keys(endpoint.query?.properties ?? {}).map((name) => [name, options[name]]))
  const { isIdempotent, extraMs = body?.waitMs ?? options.waitMs } = endpoint
  return { method, path, query, body, signal: options.signal, ...withoutUndefined({ ifMatch, isIdempotent, extraMs }) }
}
