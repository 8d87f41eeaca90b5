import { type Endpoint, type EndpointAuth, type EndpointPart, parseRoute } from '@muster/protocol/api/endpoint.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { type TObject, Type } from 'typebox'
import type { App, Parts } from '../parts.ts'
import type { Guard } from './auth/guard.ts'
import { refuseCrossSite } from './auth/same-origin.ts'
import type { ApiErrorCode } from './errors/error-table.ts'
import { IdempotencyKey, IfMatch, needsAccount, noContent, problems, success } from './route-schemas.ts'
import { refuseUnknownInput } from './validation/unknown-input.ts'

type EndpointRequest<E> = FastifyRequest<{
  Params: EndpointPart<E, 'params'>
  Querystring: EndpointPart<E, 'query'>
  Body: EndpointPart<E, 'body'>
}>

/** What the coordinator adds to an endpoint. */
interface RouteOptions<E> {
  /** In bytes. @default the server's limit */
  readonly bodyLimit?: number
  /** The section of the API document. @default the router's */
  readonly tag?: string
  /** Describes the response in the API document. */
  readonly response?: string
  /** The handler's errors. Those of authentication and of the headers are documented automatically. */
  readonly errors?: readonly ApiErrorCode[]
  /** Runs after authentication, and before the body is read. */
  readonly onRequest?: (request: FastifyRequest<{ Params: EndpointPart<E, 'params'> }>) => Promise<void>
  readonly preValidation?: Guard
  handler(request: EndpointRequest<E>, reply: FastifyReply): Promise<EndpointPart<E, 'response', void>>
}

/** How callers are authenticated, and how the API document describes that. */
interface Authentication {
  readonly guard?: Guard
  /** OpenAPI's alternatives. An empty one makes authentication optional. */
  readonly security?: readonly Readonly<Record<string, readonly string[]>>[]
  readonly errors: readonly ApiErrorCode[]
}

const ACCOUNT_ERRORS = ['not-signed-in', 'scope-missing', 'cross-site'] as const
const SESSION_ERRORS = ['not-signed-in', 'session-needed', 'cross-site'] as const
/** Agents may be newer than the coordinator, and nobody is there to correct their reports. */
export const AGENTS: readonly EndpointAuth[] = [
  'machine',
  'machineIfAny',
  'agent',
  'mailboxParty',
  'cloudAgent',
  'enrollment',
]

/** Returns a function that serves an endpoint, with the authentication and validation that the endpoint declares. */
export function createRouter(app: App, parts: Parts, defaultTag: string) {
  return <E extends Endpoint>(endpoint: E, options: RouteOptions<E>): void => {
    const { id: operationId, summary, params, query: querystring, body, response } = endpoint
    const { bodyLimit, preValidation, tag = defaultTag, errors = [] } = options
    const { method, path } = parseRoute(endpoint)
    const { guard, security, errors: refusals } = authentication(parts, endpoint)
    const status = endpoint.status ?? (response === undefined ? 204 : 200)
    app.route({
      method,
      url: path,
      ...withoutUndefined({ bodyLimit, preValidation }),
      onRequest: [guard, options.onRequest as Guard | undefined].filter((hook) => hook !== undefined),
      preHandler: AGENTS.includes(endpoint.auth) ? [] : [refuseUnknownInput],
      schema: {
        tags: [tag],
        operationId,
        summary,
        ...withoutUndefined({ security, params, querystring, headers: headerSchema(endpoint), body }),
        response: {
          [status]: response === undefined ? noContent : success(response, options.response ?? 'Success.'),
          ...problems(...refusals, ...errors, ...headerErrors(endpoint)),
        },
      },
      // Fastify has validated the request against the endpoint's schemas.
      handler: async (request: FastifyRequest, reply: FastifyReply) =>
        (await options.handler(request as EndpointRequest<E>, reply.code(status))) ?? null,
    })
  }
}

function authentication({ guards, isMarketPublic }: Parts, { id, auth, scopes }: Endpoint): Authentication {
  switch (auth) {
    case 'anybody':
      return { errors: [] }
    case 'sameSite':
      return { guard: async (request) => refuseCrossSite(request), errors: ['cross-site'] }
    case 'account':
      return scopes === undefined
        ? { guard: guards.anyAccount, ...needsAccount(), errors: ['not-signed-in', 'cross-site'] }
        : { guard: guards.account(...scopes), ...needsAccount(...scopes), errors: ACCOUNT_ERRORS }
    case 'operator':
      if (scopes?.length !== 1) throw new Error(`the endpoint ${id} needs exactly one scope`)
      return {
        guard: guards.operator(scopes[0]),
        ...needsAccount(...scopes),
        errors: [...ACCOUNT_ERRORS, 'not-operator'],
      }
    case 'session':
      return { guard: guards.session, security: [{ session: [] }], errors: SESSION_ERRORS }
    case 'operatorSession':
      return { guard: guards.operatorSession, security: [{ session: [] }], errors: [...SESSION_ERRORS, 'not-operator'] }
    case 'marketReader': {
      const security = [...needsAccount('contexts:read').security, ...(isMarketPublic ? [{}] : [])]
      return { guard: guards.marketReader, security, errors: ACCOUNT_ERRORS }
    }
    case 'mailboxParty': {
      const security = [{ agent: [] }, ...needsAccount('pairings:claim').security]
      return { guard: guards.mailboxParty, security, errors: ACCOUNT_ERRORS }
    }
    case 'machineIfAny':
      return { guard: guards.machineIfAny, security: [{}, { machine: [] }], errors: ['not-signed-in'] }
    default:
      return { guard: guards[auth], security: [{ [auth]: [] }], errors: ['not-signed-in'] }
  }
}

function headerSchema({ ifMatch, isIdempotent }: Endpoint): TObject | undefined {
  const headers = { ...(ifMatch && IfMatch.properties), ...(isIdempotent && IdempotencyKey.properties) }
  return Object.keys(headers).length === 0 ? undefined : Type.Object(headers)
}

function headerErrors({ ifMatch, isIdempotent }: Endpoint): readonly ApiErrorCode[] {
  const errors: ApiErrorCode[] = []
  if (ifMatch === 'required') errors.push('precondition-required')
  if (ifMatch !== undefined) errors.push('precondition-failed')
  if (isIdempotent) errors.push('idempotency-key-missing', 'idempotency-key-reused')
  return errors
}
