import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

/** A proxy in front of the coordinator that records all traffic. */
export interface Recorder {
  /** `http://127.0.0.1:PORT`, to be used in place of the coordinator's address. */
  readonly url: string
  /** Sets the coordinator's URL once it is listening. */
  forwardTo(url: string): void
  /** All requests and responses so far, except the web app's static files. */
  transcript(): Buffer
  /** Number of exchanges so far. */
  readonly exchanges: number
  close(): Promise<void>
}

/**
 * Starts a recording reverse proxy on a free loopback port. It requests uncompressed responses and rejects compressed
 * ones, because a search in compressed bytes would pass without finding anything. Event streams pass through chunk by
 * chunk.
 */
export async function startRecorder(): Promise<Recorder> {
  const state = { target: undefined as URL | undefined }
  // One list per exchange, so that chunks of concurrent exchanges do not interleave.
  const exchanges: Buffer[][] = []
  const server = createServer((incoming, outgoing) => {
    const chunks: Buffer[] = []
    exchanges.push(chunks)
    if (state.target === undefined) outgoing.writeHead(503).end()
    else relay(state.target, incoming, outgoing, chunks)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    forwardTo: (url) => {
      state.target = new URL(url)
    },
    transcript: () => Buffer.concat(exchanges.flat()),
    get exchanges() {
      return exchanges.length
    },
    close: () => closeServer(server),
  }
}

function relay(target: URL, incoming: IncomingMessage, outgoing: ServerResponse, chunks: Buffer[]): void {
  const headers = { ...incoming.headers, 'accept-encoding': 'identity' }
  chunks.push(Buffer.from(`\n>>> ${incoming.method} ${incoming.url}\n${JSON.stringify(headers)}\n`))
  const forwarded = request(
    { host: target.hostname, port: target.port, method: incoming.method, path: incoming.url, headers },
    (response) => {
      const isCompressed = (response.headers['content-encoding'] ?? 'identity') !== 'identity'
      if (isCompressed) outgoing.destroy(new Error('the answer is compressed and cannot be searched'))
      const isPageFile = /javascript|css|font|image|wasm/.test(response.headers['content-type'] ?? '')
      chunks.push(Buffer.from(`\n<<< ${response.statusCode}\n${JSON.stringify(response.headers)}\n`))
      outgoing.writeHead(response.statusCode ?? 502, response.headers)
      response.on('data', (chunk: Buffer) => {
        if (!isPageFile) chunks.push(chunk)
      })
      response.pipe(outgoing)
    },
  )
  incoming.on('data', (chunk: Buffer) => chunks.push(chunk))
  incoming.pipe(forwarded)
  outgoing.on('close', () => forwarded.destroy())
  // A test has stopped the coordinator. The caller sees a closed connection, as it would without the proxy.
  forwarded.on('error', () => outgoing.destroy())
}

async function closeServer(server: Server): Promise<void> {
  server.closeAllConnections()
  await new Promise((resolve) => server.close(resolve))
}
