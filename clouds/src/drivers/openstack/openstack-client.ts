import { parseJson } from '@muster/protocol/encoding/json.ts'
import { Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudHttp, CloudRequest, CloudResponse } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { readAllPages } from '../../http/pagination.ts'
import type { Keystone, ServiceType, Session } from './keystone.ts'
import { toCloudError } from './openstack-error.ts'

/** One request to a service. */
export interface OpenstackRequest {
  readonly service: ServiceType | 'identity'
  readonly method?: CloudRequest['method']
  /** URL-encoded path below the versioned base URL, with a leading slash. */
  readonly path: string
  readonly body?: unknown
  readonly upload?: CloudRequest['upload']
  readonly headers?: Readonly<Record<string, string>>
  /** Whether the request is safe to retry. @default true */
  readonly isRepeatable?: boolean
  /** Strings in the body that must be redacted from error messages. */
  readonly secrets?: readonly string[]
  /** HTTP error statuses to tolerate. */
  readonly toleratedStatuses?: readonly number[]
  /**
   * Matches the body of a 404 that means that the resource does not exist, and is then tolerated. Any other 404 comes
   * from a proxy or a wrong endpoint.
   */
  readonly notFound?: RegExp
}

/** A client for the services of one project. */
export interface OpenstackClient {
  /** Authenticates again and returns the new session. */
  signIn(signal: AbortSignal): Promise<Session>
  /** Returns the current session. */
  session(signal: AbortSignal): Promise<Session>
  /** Sends a request and returns the parsed body: null if it is empty, undefined for a tolerated error. */
  call(request: OpenstackRequest, signal: AbortSignal): Promise<unknown>
  /**
   * Reads all pages of a collection. Returns an empty list for a 404 that matches `notFound`.
   *
   * @param key - the response field that has the entries, such as `servers`
   */
  list(
    request: Pick<OpenstackRequest, 'service' | 'path' | 'notFound'> & { readonly key: string },
    signal: AbortSignal,
  ): Promise<readonly Row[]>
}

const Row = Type.Object({ id: Type.String() })
/** An entry of a collection, before its other fields are validated. */
export interface Row {
  readonly id: string
}

/**
 * The supported range of Nova microversions. The maximum is the newest one tested; the minimum is the first that
 * accepts tags at creation.
 */
const MAX_MICROVERSION = 90
const MIN_MICROVERSION = 52
/** Cinder's microversion: the first that can grow an attached volume, from the same release as Nova's minimum. */
const VOLUME_MICROVERSION = '3.42'
const PAGE_SIZE = 1000

const Version = Type.Object({ version: Type.Object({ version: Type.String({ pattern: '^(2\\.\\d{1,4})?$' }) }) })

export function createOpenstackClient(keystone: Keystone, http: CloudHttp): OpenstackClient {
  /** Nova's microversion, once negotiated. */
  let microversion: string | undefined

  const send = async (session: Session, request: OpenstackRequest, signal: AbortSignal): Promise<CloudResponse> => {
    const { service, method = 'GET', path, body, upload, isRepeatable = true } = request
    const root = service === 'identity' ? session.authUrl : session.services[service]
    if (root === undefined) throw new CloudError('invalid', `Region ${session.region} has no volume service (Cinder)`)
    return http({
      method,
      url: root + path,
      headers: {
        ...request.headers,
        accept: 'application/json',
        'x-auth-token': session.token.reveal(),
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
        ...(service === 'compute' && microversion !== undefined
          ? { 'openstack-api-version': `compute ${microversion}` }
          : {}),
        ...(service === 'volume' ? { 'openstack-api-version': `volume ${VOLUME_MICROVERSION}` } : {}),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      ...(upload && { upload }),
      isRepeatable,
      signal,
    })
  }

  const call = async (request: OpenstackRequest, signal: AbortSignal): Promise<unknown> => {
    const session = await keystone.session(undefined, signal)
    let response = await send(session, request, signal)
    if (response.status === 401) {
      // The token has expired or was revoked. The request had no effect, so it is safe to resend.
      response = await send(await keystone.session(session, signal), request, signal)
    }
    const { service, isRepeatable = true, secrets = [], toleratedStatuses = [] } = request
    if (toleratedStatuses.includes(response.status)) return undefined
    if (response.status === 404 && request.notFound?.test(response.text) === true) return undefined
    if (response.status < 200 || response.status >= 300)
      throw toCloudError(response, { service, isRepeatable, secrets })
    const body = response.text === '' ? null : parseJson(response.text)
    // A body that is not JSON comes from a proxy, and means neither success nor "not found".
    if (body !== undefined) return body
    throw new CloudError(isRepeatable ? 'unavailable' : 'ambiguous', `The response from ${service} is not JSON`)
  }

  const sendWithVersion = async (request: OpenstackRequest, signal: AbortSignal): Promise<unknown> => {
    if (request.service === 'compute') {
      microversion ??= chooseMicroversion(await call({ service: 'compute', path: '/' }, signal))
    }
    return call(request, signal)
  }

  return {
    signIn: async (signal) => keystone.session(await keystone.session(undefined, signal), signal),
    session: (signal) => keystone.session(undefined, signal),
    call: sendWithVersion,
    list: ({ path, key, ...request }, signal) =>
      readAllPages(async ({ after }) => {
        // Build the marker from the last ID, because the next-page links may point to hosts that are unreachable from
        // here.
        const marker = after === undefined ? '' : `&marker=${encodeURIComponent(after.id)}`
        const pagePath = `${path}${path.includes('?') ? '&' : '?'}limit=${PAGE_SIZE}${marker}`
        const response = await sendWithVersion({ ...request, path: pagePath }, signal)
        if (response === undefined) return { rows: [], isLast: true }
        const Rows = Type.Object({ [key]: Type.Array(Row) })
        const rows = decodeResponse(Rows, response, request.service)[key] ?? []
        return { rows, isLast: rows.length === 0 || !hasNextPage(response, key) }
      }),
  }
}

/** Checks for `servers_links: [{"rel": "next", …}]`, or for Glance's `next`. */
function hasNextPage(response: unknown, key: string): boolean {
  const { next, [`${key}_links`]: links } = response as Readonly<Record<string, unknown>>
  return typeof next === 'string' || (Array.isArray(links) && links.some((link: unknown) => isNext(link)))
}

function isNext(link: unknown): boolean {
  return typeof link === 'object' && link !== null && 'rel' in link && link.rel === 'next'
}

/**
 * Picks the newest microversion that both sides support.
 *
 * @throws {CloudError} invalid - Nova is older than Pike (2017)
 */
export function chooseMicroversion(response: unknown): string {
  const { version } = decodeResponse(Version, response, 'compute').version
  const newest = Number(version.split('.')[1] ?? 0)
  if (newest >= MIN_MICROVERSION) return `2.${Math.min(newest, MAX_MICROVERSION)}`
  throw new CloudError('invalid', `This cloud's compute service only supports version ${version || '2.0'}`, {
    hint: `Muster needs 2.${MIN_MICROVERSION} (OpenStack Pike, 2017) or newer.`,
  })
}
