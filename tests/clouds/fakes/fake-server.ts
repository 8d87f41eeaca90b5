import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { systemClock } from '@muster/runtime/time/clock.ts'

/** What happens to the answer of a request that the cloud has carried out. */
export type Fault =
  /** The connection breaks. */
  | 'reset'
  /** Nothing ever comes. */
  | 'silence'
  /** A proxy has lost patience. */
  | 'status 503'
  /** The page of a proxy, as a success. */
  | 'web page'
  /** 100 MB. */
  | 'flood'
  /** The second half is missing, and nothing says so. */
  | 'half'

/** A request with its whole body. */
export interface PlayedRequest {
  readonly method: string
  /** Path and query. */
  readonly target: string
  readonly headers: Readonly<Record<string, string | undefined>>
  readonly body: string
}

/** An answer of the played interface. */
export interface FakeResponse {
  readonly status: number
  readonly type: string
  readonly text: string
  readonly headers?: Readonly<Record<string, string>>
}

/** A small server that plays the interface of a cloud on the loopback network. */
export interface PlayedServer {
  readonly url: string
  /** Spoils the answer to the next request whose target or body matches; resolves once that was carried out. */
  failNext(fault: Fault, which: RegExp): Promise<void>
  /** Sets the clock that its answers show and by which it judges signatures. */
  setClock(skewMs: number): void
  close(): Promise<void>
}

const MEGABYTE = 1024 * 1024
const FLOOD_MEGABYTES = 100

/** @param respond - is given the server's time, epoch milliseconds */
export async function startPlayedServer(
  respond: (request: PlayedRequest, now: number) => FakeResponse,
): Promise<PlayedServer> {
  const faults: { readonly fault: Fault; readonly which: RegExp; readonly done: () => void }[] = []
  let skewMs = 0
  const server = createServer((message, response) => {
    const dispatch = async () => {
      const request = await readRequest(message)
      const now = systemClock.now() + skewMs
      const { status, type, text, headers } = respond(request, now)
      const at = faults.findIndex(({ which }) => which.test(request.target) || which.test(request.body))
      const [planned] = at < 0 ? [] : faults.splice(at, 1)
      response.setHeader('date', new Date(now).toUTCString())
      if (planned === undefined) response.writeHead(status, { ...headers, 'content-type': type }).end(text)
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

async function spoil(fault: Fault, response: ServerResponse, text: string): Promise<void> {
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
    case 'half':
      response.writeHead(200, { 'content-type': 'text/xml' }).end(text.slice(0, text.length / 2))
      return
    case 'flood':
      response.writeHead(200, { 'content-type': 'text/xml' })
      // Whoever reads it may leave early.
      await pipeline(Readable.from(Array<string>(FLOOD_MEGABYTES).fill(' '.repeat(MEGABYTE))), response).catch(
        () => undefined,
      )
  }
}
