import { parseJson } from '@muster/protocol/encoding/json.ts'
import { Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudAnswer, CloudHttp, CloudRequest } from '../../http/cloud-http.ts'
import { decodeAnswer } from '../../http/decode-answer.ts'
import { readAllPages } from '../../http/pages.ts'
import type { Keystone, ServiceType, Session } from './keystone.ts'
import { refusalOf } from './openstack-error.ts'

/** One request to a service. */
export interface OpenstackRequest {
  readonly service: ServiceType
  readonly method?: CloudRequest['method']
  /** Below the version, with its leading slash; parts are already encoded. */
  readonly path: string
  readonly body?: unknown
  /** False for the one request that must never be sent twice. @default true */
  readonly isRepeatable?: boolean
  /** Texts of the body that no message may hold. */
  readonly secrets?: readonly string[]
  /** Answers that are no failure here. */
  readonly allows?: readonly number[]
}

/** The services of one project. */
export interface OpenstackClient {
  /** Signs in anew. */
  signIn(signal: AbortSignal): Promise<Session>
  /** The parsed body, null for an empty one; undefined only for a status in `allows`. */
  ask(request: OpenstackRequest, signal: AbortSignal): Promise<unknown>
  /**
   * All entries of a collection; none for a status in `allows`.
   *
   * @param key - where the answer has them: `servers`
   */
  list(
    request: Pick<OpenstackRequest, 'service' | 'path' | 'allows'> & { readonly key: string },
    signal: AbortSignal,
  ): Promise<readonly Row[]>
}

const Row = Type.Object({ id: Type.String() })
/** An entry of a collection, before its other fields are looked at. */
export interface Row {
  readonly id: string
}

/** The newest microversion of nova that this driver was tried with, and the first with tags at creation. */
const NEWEST = 90
const OLDEST = 52
const PAGE_SIZE = 1000

const Version = Type.Object({ version: Type.Object({ version: Type.String({ pattern: '^(2\\.\\d{1,4})?$' }) }) })

export function createOpenstackClient(keystone: Keystone, http: CloudHttp): OpenstackClient {
  let last: Session | undefined
  /** Of nova, once it was asked. */
  let microversion: string | undefined

  const send = async (session: Session, request: OpenstackRequest, signal: AbortSignal): Promise<CloudAnswer> => {
    const { service, method = 'GET', path, body, isRepeatable = true } = request
    return http({
      method,
      url: session.services[service] + path,
      headers: {
        accept: 'application/json',
        'x-auth-token': session.token.reveal(),
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
        ...(service === 'compute' && microversion !== undefined
          ? { 'openstack-api-version': `compute ${microversion}` }
          : {}),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      isRepeatable,
      signal,
    })
  }

  const ask = async (request: OpenstackRequest, signal: AbortSignal): Promise<unknown> => {
    last = await keystone.session(undefined, signal)
    let answer = await send(last, request, signal)
    if (answer.status === 401) {
      // Tokens end, and a cloud may forget them: nothing was carried out.
      last = await keystone.session(last, signal)
      answer = await send(last, request, signal)
    }
    const { service, isRepeatable = true, secrets = [], allows = [] } = request
    if (allows.includes(answer.status)) return undefined
    if (answer.status < 200 || answer.status >= 300) throw refusalOf(answer, { service, isRepeatable, secrets })
    const body = answer.text === '' ? null : parseJson(answer.text)
    // The page of a proxy is neither a success nor a "not found".
    if (body !== undefined) return body
    throw new CloudError(isRepeatable ? 'unavailable' : 'ambiguous', `The answer of ${service} is not JSON`)
  }

  const askWithVersion = async (request: OpenstackRequest, signal: AbortSignal): Promise<unknown> => {
    if (request.service === 'compute') {
      microversion ??= chooseMicroversion(await ask({ service: 'compute', path: '/' }, signal))
    }
    return ask(request, signal)
  }

  return {
    signIn: (signal) => keystone.session(last, signal),
    ask: askWithVersion,
    list: ({ service, path, key, allows = [] }, signal) =>
      readAllPages(async ({ after }) => {
        // The links to further pages lead to hosts that may not be reachable from here; their marker is the last id.
        const marker = after === undefined ? '' : `&marker=${encodeURIComponent(after.id)}`
        const start = `${path}${path.includes('?') ? '&' : '?'}limit=${PAGE_SIZE}${marker}`
        const answer = await askWithVersion({ service, path: start, allows }, signal)
        if (answer === undefined) return { rows: [], isLast: true }
        const Rows = Type.Object({ [key]: Type.Array(Row) })
        const rows = decodeAnswer(Rows, answer, service)[key] ?? []
        return { rows, isLast: rows.length === 0 || !hasNextPage(answer, key) }
      }),
  }
}

/** `servers_links: [{"rel": "next", …}]`, or `next` in glance. */
function hasNextPage(answer: unknown, key: string): boolean {
  const { next, [`${key}_links`]: links } = answer as Readonly<Record<string, unknown>>
  return typeof next === 'string' || (Array.isArray(links) && links.some((link: unknown) => isNext(link)))
}

function isNext(link: unknown): boolean {
  return typeof link === 'object' && link !== null && 'rel' in link && link.rel === 'next'
}

/** @throws {CloudError} invalid - nova is older than that of 2017 */
export function chooseMicroversion(answer: unknown): string {
  const { version } = decodeAnswer(Version, answer, 'compute').version
  const newest = Number(version.split('.')[1] ?? 0)
  if (newest >= OLDEST) return `2.${Math.min(newest, NEWEST)}`
  throw new CloudError('invalid', `The compute service of this cloud knows version ${version || '2.0'} only`, {
    hint: `Muster needs 2.${OLDEST} (OpenStack Pike, 2017) or newer.`,
  })
}
