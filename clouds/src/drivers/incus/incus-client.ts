import { parseJson } from '@muster/protocol/encoding/json.ts'
import { type Static, Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { CloudHttp, CloudRequest, CloudResponse } from '../../http/cloud-http.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { errorIn, failureOf, isNotFound, toCloudError, untrustedClientError } from './incus-error.ts'

/** One request to the server. */
export interface IncusRequest {
  readonly method?: CloudRequest['method']
  /** URL-encoded path below `/1.0`, with a leading slash. */
  readonly path: string
  readonly query?: Readonly<Record<string, string>>
  readonly body?: unknown
  /** Whether the request is safe to retry. @default true */
  readonly isRepeatable?: boolean
  /** Strings in the body that must be redacted from error messages. */
  readonly secrets?: readonly string[]
}

/** A client for one project on an Incus or LXD server. */
export interface IncusClient {
  /** Returns information about the server. @throws {CloudError} auth - the server does not trust this client */
  server(signal: AbortSignal): Promise<IncusServer>
  /** Sends a request and returns the response's metadata, or undefined if the resource does not exist. */
  call(request: IncusRequest, signal: AbortSignal): Promise<unknown>
  /** Fetches a plain-text resource, or returns undefined if it is unavailable. */
  text(path: string, signal: AbortSignal): Promise<string | undefined>
  /**
   * Makes a change, and waits for its operation if it is asynchronous. For some changes, that depends on the release.
   *
   * @throws {CloudError} ambiguous - an operation that is unsafe to retry has started, but its outcome is unknown
   */
  run(request: IncusRequest, signal: AbortSignal): Promise<void>
}

const Server = Type.Object({
  auth: Type.String(),
  config: Type.Optional(Type.Union([Type.Null(), Type.Record(Type.String(), Type.Unknown())])),
  environment: Type.Optional(
    Type.Object({
      /** `incus` or `lxd`. */
      server: Type.Optional(Type.String()),
      /** Where it listens, each as `HOST:PORT`. */
      addresses: Type.Optional(Type.Union([Type.Null(), Type.Array(Type.String())])),
      certificate_fingerprint: Type.Optional(Type.String()),
      server_name: Type.Optional(Type.String()),
      server_clustered: Type.Optional(Type.Boolean()),
      /** Those that it can run, its own first. */
      architectures: Type.Optional(Type.Union([Type.Null(), Type.Array(Type.String())])),
    }),
  ),
})
/** Server information visible to this client. */
export type IncusServer = Static<typeof Server>

const Operation = Type.Object({ id: Type.String(), status_code: Type.Number(), err: Type.Optional(Type.String()) })
/** Status code of a successful operation. Lower codes mean in progress, higher codes mean failed. */
const SUCCESS = 200
const FAILURE = 400
/** Duration of one wait request. It must be shorter than the HTTP response timeout. */
const WAIT_SECONDS = 30
const SERVER_LABEL = 'the server'

/** Creates the client. @param endpoint - server URL without the API version */
export function createIncusClient(endpoint: string, project: string, http: CloudHttp): IncusClient {
  const send = ({ method = 'GET', path, query = {}, body, isRepeatable = true }: IncusRequest, signal: AbortSignal) =>
    http({
      method,
      url: `${endpoint}/1.0${path}?${new URLSearchParams({ ...query, project }).toString()}`,
      ...(body === undefined ? {} : { headers: JSON_HEADERS, body: JSON.stringify(body) }),
      isRepeatable,
      signal,
    })

  const server = async (signal: AbortSignal): Promise<IncusServer> => {
    const response = await send({ path: '' }, signal)
    const found = decodeResponse(Server, bodyOf(response, {}).metadata, SERVER_LABEL)
    if (found.auth !== 'trusted') throw untrustedClientError()
    return found
  }

  /** Untrusted and unauthorized clients get the same HTTP status, so a call to `server` distinguishes them. */
  const exchange = async (request: IncusRequest, signal: AbortSignal) => {
    const response = await send(request, signal)
    if (response.status === 401 || response.status === 403) await server(signal)
    return response
  }
  const call = async (request: IncusRequest, signal: AbortSignal) => {
    const response = await exchange(request, signal)
    return isNotFound(response) ? undefined : bodyOf(response, request).metadata
  }

  /**
   * Waits for an operation for a while, and returns its state. Servers differ in how they report a failed operation
   * or the end of the wait: in the operation's state (LXD up to 5.0.2, and recent releases), or as an error, usually
   * inside HTTP 200 (the releases in between, and Incus 6.0). The operation itself then shows which of the two it was.
   */
  const pollOperation = async (id: string, signal: AbortSignal): Promise<Static<typeof Operation>> => {
    const path = `/operations/${encodeURIComponent(id)}`
    const response = await exchange({ path: `${path}/wait`, query: { timeout: String(WAIT_SECONDS) } }, signal)
    const error = errorIn(response)
    if (error === undefined) return decodeResponse(Operation, bodyOf(response, {}).metadata, SERVER_LABEL)
    const hasTimedOut = /deadline exceeded/i.test(error)
    const current = await call({ path }, signal)
    if (current !== undefined) {
      const operation = decodeResponse(Operation, current, SERVER_LABEL)
      if (operation.status_code >= SUCCESS || hasTimedOut) return operation
    } else if (response.status === 200 && !hasTimedOut) return { id, status_code: FAILURE, err: error }
    // The server drops operations seconds after they end, and all of them when it restarts.
    throw new CloudError('unavailable', 'The server has lost track of this operation')
  }

  /** Waits for an operation to finish. @returns the error, or undefined on success */
  const waitForOperation = async (started: unknown, { secrets = [] }: IncusRequest, signal: AbortSignal) => {
    let operation = decodeResponse(Operation, started, SERVER_LABEL)
    while (operation.status_code < SUCCESS) operation = await pollOperation(operation.id, signal)
    return operation.status_code === SUCCESS ? undefined : failureOf(operation.err ?? '', secrets)
  }

  return {
    server,
    call,
    async text(path, signal) {
      const response = await send({ path }, signal)
      return response.status === 200 && errorIn(response) === undefined ? response.text : undefined
    },
    async run(request, signal) {
      const started = bodyOf(await exchange(request, signal), request)
      if (started.isComplete) return
      const failure = await waitForOperation(started.metadata, request, signal).catch((cause: unknown) => {
        signal.throwIfAborted()
        if (request.isRepeatable !== false) throw cause
        throw new CloudError('ambiguous', 'The server started the operation, but its outcome is unknown', { cause })
      })
      if (failure !== undefined) throw failure
    },
  }
}

const JSON_HEADERS = { 'content-type': 'application/json' }

/** The body of a successful response. */
interface Body {
  readonly metadata: unknown
  /** False if `metadata` is an operation. */
  readonly isComplete: boolean
}

function bodyOf(
  response: CloudResponse,
  { isRepeatable = true, secrets = [] }: Pick<IncusRequest, 'isRepeatable' | 'secrets'>,
): Body {
  const isSuccess = response.status >= 200 && response.status < 300
  const body = isSuccess ? parseJson(response.text) : undefined
  const hasResult = typeof body === 'object' && body !== null && 'metadata' in body
  const type = hasResult && 'type' in body ? body.type : undefined
  if (hasResult && type !== 'error')
    return { metadata: body.metadata, isComplete: type === 'sync' && response.status !== 202 }
  // A proxy's page can have a success status, and so can an error of the server.
  throw toCloudError(response, { isRepeatable, secrets })
}

/** Returns the path of an instance below `/1.0`. */
export function instancePath(id: string): string {
  return `/instances/${encodeURIComponent(id)}`
}
