import { parseJson } from '@muster/protocol/encoding/json.ts'
import { type Static, Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudAnswer, CloudHttp, CloudRequest } from '../../http/cloud-http.ts'
import { decodeAnswer } from '../../http/decode-answer.ts'
import { failureOf, isNotFound, refusalOf, untrusted } from './incus-error.ts'

/** One request to the server. */
export interface IncusRequest {
  readonly method?: CloudRequest['method']
  /** Below `/1.0`, with its leading slash; parts are already encoded. */
  readonly path: string
  readonly query?: Readonly<Record<string, string>>
  readonly body?: unknown
  /** Whether sending it twice does no harm. @default true */
  readonly isRepeatable?: boolean
  /** Texts of the body that no message may hold. */
  readonly secrets?: readonly string[]
}

/** The interface of an Incus or LXD server, for one project. */
export interface IncusClient {
  /** The server itself. @throws {CloudError} auth - it does not know this client */
  server(signal: AbortSignal): Promise<IncusServer>
  /** What the answer holds; undefined when the server says that there is no such thing. */
  ask(request: IncusRequest, signal: AbortSignal): Promise<unknown>
  /** An answer that is plain text; undefined when the server has none. */
  text(path: string, signal: AbortSignal): Promise<string | undefined>
  /**
   * Lets the server do something, and waits until it is done.
   *
   * @returns false when there is no such thing
   * @throws {CloudError} ambiguous - the server has begun with what must not be repeated, and does not tell how it ended
   */
  run(request: IncusRequest, signal: AbortSignal): Promise<boolean>
}

const Server = Type.Object({
  auth: Type.String(),
  environment: Type.Optional(
    Type.Object({ server_name: Type.Optional(Type.String()), server_clustered: Type.Optional(Type.Boolean()) }),
  ),
})
/** Who a server is, as far as it tells this client. */
export type IncusServer = Static<typeof Server>

const Operation = Type.Object({ id: Type.String(), status_code: Type.Number(), err: Type.Optional(Type.String()) })
/** Status codes below are of work that goes on, those above of work that has failed. */
const SUCCESS = 200
/** Less than what any answer may take. */
const WAIT_SECONDS = 30
const FROM = 'the server'

/** @param endpoint - address of the server, without the version */
export function createIncusClient(endpoint: string, project: string, http: CloudHttp): IncusClient {
  const send = ({ method = 'GET', path, query = {}, body, isRepeatable = true }: IncusRequest, signal: AbortSignal) =>
    http({
      method,
      url: `${endpoint}/1.0${path}?${new URLSearchParams({ ...query, project }).toString()}`,
      ...(body === undefined ? {} : { headers: JSON_BODY, body: JSON.stringify(body) }),
      isRepeatable,
      signal,
    })

  const server = async (signal: AbortSignal): Promise<IncusServer> => {
    const answer = await send({ path: '' }, signal)
    const found = decodeAnswer(Server, bodyOf(answer, {}).metadata, FROM)
    if (found.auth !== 'trusted') throw untrusted()
    return found
  }

  /** The body; undefined for what does not exist. Strangers and those without a right get the same answer. */
  const exchange = async (request: IncusRequest, signal: AbortSignal) => {
    const answer = await send(request, signal)
    if (isNotFound(answer)) return undefined
    if (answer.status === 401 || answer.status === 403) await server(signal)
    return bodyOf(answer, request)
  }

  /** Waits for the end of an operation. @returns why it has failed; undefined after success */
  const finished = async (started: unknown, { secrets = [] }: IncusRequest, signal: AbortSignal) => {
    let operation = decodeAnswer(Operation, started, FROM)
    while (operation.status_code < SUCCESS) {
      const path = `/operations/${encodeURIComponent(operation.id)}/wait`
      const answer = await exchange({ path, query: { timeout: String(WAIT_SECONDS) } }, signal)
      // A server that was restarted has forgotten what it was doing.
      if (answer === undefined) throw new CloudError('unavailable', 'The server no longer knows this operation')
      operation = decodeAnswer(Operation, answer.metadata, FROM)
    }
    return operation.status_code === SUCCESS ? undefined : failureOf(operation.err ?? '', secrets)
  }

  return {
    server,
    ask: async (request, signal) => (await exchange(request, signal))?.metadata,
    async text(path, signal) {
      const answer = await send({ path }, signal)
      return answer.status === 200 ? answer.text : undefined
    },
    async run(request, signal) {
      const started = await exchange(request, signal)
      if (started === undefined) return false
      const failure = await finished(started.metadata, request, signal).catch((cause: unknown) => {
        signal.throwIfAborted()
        if (request.isRepeatable !== false) throw cause
        throw new CloudError('ambiguous', 'The server started the operation, but does not say how it ended', { cause })
      })
      if (failure !== undefined) throw failure
      return true
    },
  }
}

const JSON_BODY = { 'content-type': 'application/json' }

/** An answer that went well. */
interface Body {
  readonly metadata: unknown
}

function bodyOf(
  answer: CloudAnswer,
  { isRepeatable = true, secrets = [] }: Pick<IncusRequest, 'isRepeatable' | 'secrets'>,
): Body {
  const isSuccess = answer.status >= 200 && answer.status < 300
  const body = isSuccess ? parseJson(answer.text) : undefined
  if (typeof body === 'object' && body !== null && 'metadata' in body) return { metadata: body.metadata }
  // The page of a proxy has the status of a success, too.
  throw refusalOf(answer, { isRepeatable, secrets })
}
