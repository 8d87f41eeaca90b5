import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { reportForeignChange } from '@muster/cloud-agent/simulator/foreign-changes.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'

/** What happens to the response after the cloud has executed a request. */
export type Fault =
  /** The connection breaks. */
  | 'reset'
  /** No response ever arrives. */
  | 'silence'
  /** A proxy times out. */
  | 'status 503'
  /** A proxy's HTML page with a success status. */
  | 'web page'
  /** 100 MB. */
  | 'flood'
  /** The body is silently truncated to half. */
  | 'half'
  /** A proxy that has lost its route responds with 404, as a page or as JSON. */
  | 'page 404'
  | 'JSON 404'
  /** A proxy refuses the request. */
  | 'status 403'
  /** A success status with no body, or with an empty object. */
  | 'no body'
  | 'empty object'
  /** The response is correct, but a proxy or an old release replaces its status with 200. */
  | 'status 200'

/** A request with its whole body. */
export interface PlayedRequest {
  readonly method: string
  /** Path and query. */
  readonly target: string
  readonly headers: Readonly<Record<string, string | undefined>>
  readonly body: string
}

/** A response from the fake API. */
export interface FakeResponse {
  readonly status: number
  readonly type: string
  readonly text: string
  readonly headers?: Readonly<Record<string, string>>
}

/** A small loopback server that fakes a cloud API. */
export interface PlayedServer {
  readonly url: string
  /**
   * Injects a fault into the response to the next request whose target, `METHOD TARGET` or body matches. Resolves once that request has
   * been executed.
   */
  failNext(fault: Fault, which: RegExp): Promise<void>
  /** Skews the clock used for responses and signature checks. */
  setClock(skewMs: number): void
  close(): Promise<void>
}

const MEGABYTE = 1024 * 1024
const FLOOD_MEGABYTES = 100

/**
 * @param respond - receives the server's time in epoch milliseconds
 * @param foreignResources - returns the resources of another owner, as JSON values; a request that changes one fails the
 *   current test
 */
export async function startPlayedServer(
  respond: (request: PlayedRequest, now: number) => FakeResponse,
  foreignResources: () => readonly unknown[] = () => [],
): Promise<PlayedServer> {
  const faults: { readonly fault: Fault; readonly which: RegExp; readonly done: () => void }[] = []
  let skewMs = 0
  const server = createServer((message, response) => {
    const dispatch = async () => {
      const request = await readRequest(message)
      const now = systemClock.now() + skewMs
      const before = JSON.stringify(foreignResources())
      const { status, type, text, headers } = respond(request, now)
      if (JSON.stringify(foreignResources()) !== before)
        reportForeignChange(`${request.method} ${request.target} ${request.body}`)
      const at = faults.findIndex(({ which }) =>
        [`${request.method} ${request.target}`, request.target, request.body].some((part) => which.test(part)),
      )
      const [planned] = at < 0 ? [] : faults.splice(at, 1)
      response.setHeader('date', new Date(now).toUTCString())
      if (planned === undefined) response.writeHead(status, { ...headers, 'content-type': type }).end(text)
      else if (planned.fault === 'status 200') response.writeHead(200, { 'content-type': type }).end(text)
      else await spoil(planned.fault, response, text)
      planned?.done()
    }
    dispatch().catch((error: unknown) => response.destroy(error as Error))
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  return {
    url: `http://127.0.0.1:${port}`,
    failNext: (fault, which) => new Promise((done) => faults.push({ fault, which, done })),
    setClock(ms) {
      skewMs = ms
    },
    async close() {
      server.closeAllConnections()
      server.close()
      await once(server, 'close')
    },
  }
}

async function readRequest(message: IncomingMessage): Promise<PlayedRequest> {
  const chunks: Buffer[] = []
  for await (const chunk of message) chunks.push(chunk as Buffer)
  const headers = Object.fromEntries(Object.entries(message.headers).map(([name, value]) => [name, String(value)]))
  const { method = '', url = '' } = message
  return { method, target: url, headers, body: Buffer.concat(chunks).toString('utf8') }
}

async function spoil(fault: Exclude<Fault, 'status 200'>, response: ServerResponse, text: string): Promise<void> {
  switch (fault) {
    case 'reset':
      response.destroy()
      return
    case 'silence':
      return
    case 'status 503':
      response.writeHead(503, { 'content-type': 'text/html' }).end('<html><h1>503 Service Unavailable</h1></html>')
      return
    case 'web page':
      response.writeHead(200, { 'content-type': 'text/html' }).end('<html><body>Please sign in</body></html>')
      return
    case 'page 404':
      response.writeHead(404, { 'content-type': 'text/html' }).end('<html><h1>404 Not Found</h1></html>')
      return
    case 'JSON 404':
      response.writeHead(404, { 'content-type': 'application/json' }).end('{"error":"Not Found","message":"no route"}')
      return
    case 'status 403':
      response.writeHead(403, { 'content-type': 'text/html' }).end('<html><h1>403 Forbidden</h1></html>')
      return
    case 'no body':
    case 'empty object':
      response.writeHead(200, { 'content-type': 'application/json' }).end(fault === 'no body' ? '' : '{}')
      return
    case 'half':
      response.writeHead(200, { 'content-type': 'text/xml' }).end(text.slice(0, text.length / 2))
      return
    case 'flood':
      response.writeHead(200, { 'content-type': 'text/xml' })
      // The client may disconnect early.
      await pipeline(Readable.from(Array<string>(FLOOD_MEGABYTES).fill(' '.repeat(MEGABYTE))), response).catch(
        () => undefined,
      )
  }
}
