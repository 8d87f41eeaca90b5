import { createHmac, timingSafeEqual } from 'node:crypto'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { pipeline } from 'node:stream/promises'
import type { ServiceLaunch } from '@muster/contexts/bootstrap/launch-script.ts'
import { renderLaunchScript } from '@muster/contexts/bootstrap/launch-script.ts'
import { MAX_ERROR_BYTES, type PinnedFile } from '@muster/contexts/bootstrap/program.ts'
import { originsOf } from '@muster/contexts/join/multiaddr.ts'
import { SUCCESSIONS_PATH } from '@muster/protocol/orders/succession.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { readExecutable } from '@muster/runtime/files/executable-delta.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { StoredFile, VmAgentFiles } from './vm-agent-files.ts'

/**
 * Serves the VM agent over HTTP to machines that boot or upgrade. Each has its own path, which nobody else can guess. The
 * connection needs no encryption: the file is public, and its hash reaches the machine in the user-data or in
 * the signed definition.
 */
export interface BootstrapServer {
  /** See `HttpHandler` in the mesh. */
  serveHttp(socket: Socket, admit: () => void): void
  /** The path prefix for the machine with this instance name. */
  pathOf(name: string): string
  /**
   * Renders a machine's user-data.
   *
   * @param addresses - this agent's multiaddrs
   * @throws {CloudError} invalid - the VM agent is not available
   */
  userDataFor(name: string, join: Secret, addresses: readonly string[], service: ServiceLaunch): Promise<Secret>
  /** The response to a machine's latest download request. Undefined if it has sent none since this agent started. */
  downloadOf(name: string): Download['state'] | undefined
  /** Forgets the machines that are no longer booting or upgrading, and ends their downloads. */
  sweep(): void
}

/** Dependencies of `createBootstrapServer`. */
export interface BootstrapServerDeps {
  readonly clock: Clock
  readonly log: Log
  /** The seed of the agent's identity. Paths are derived from it, so that they stay valid across a restart. */
  readonly seed: Uint8Array
  /** The agent's replaced keys, which anybody may read: a machine that knows only one of those has no valid path. */
  readonly successions?: string
  files(): Promise<VmAgentFiles>
  /** Earlier files that a new machine gets instead of the current ones. */
  pinnedFor?(name: string): readonly PinnedFile[]
  /** The user whose machine has this instance name, or undefined unless it is booting or upgrading. */
  userOf(name: string): string | undefined
  /** Called with a machine's own error message, which is untrusted. */
  onError(name: string, message: string): void
}

/** The machine that has sent a request. */
interface Client {
  readonly name: string
  readonly user: string
  admit(): void
}

/** One machine's downloads. */
interface Download {
  state: 'served' | 'busy'
  readonly user: string
  count: number
  /** The response that is being sent. */
  response: ServerResponse | undefined
}

/** The name under which `doctor` downloads from a running agent. No instance has it. */
export const DOCTOR_NAME = 'doctor'
/** Maximum concurrent downloads of one user's machines. It is per user, so that a guest cannot block the owner. */
export const MAX_DOWNLOADS_PER_USER = 32
/** Maximum downloads that one machine may start. This bounds the traffic that a leaked path can cause. */
export const MAX_DOWNLOADS_PER_MACHINE = 20
/** Time limit of one response. A slower machine resumes its download. */
const RESPONSE_TIMEOUT_MS = 5 * MINUTE_MS
const MAX_HEADER_BYTES = 4096
const SIGNATURE_CHARS = 32
const ROUTE = new RegExp(
  `^/boot/([a-z0-9-]{1,40})/([0-9a-f]{${SIGNATURE_CHARS}})/(sha256|error)/([0-9a-f]{2,${2 * MAX_ERROR_BYTES}})$`,
)

/** Creates the server. It has no port of its own. */
export function createBootstrapServer(deps: BootstrapServerDeps): BootstrapServer {
  const downloads = new Map<string, Download>()
  const admissions = new WeakMap<Socket, () => void>()
  const signatureOf = (name: string) =>
    createHmac('sha256', deps.seed).update(`muster bootstrap path ${name}`).digest('hex').slice(0, SIGNATURE_CHARS)
  const pathOf = (name: string) => `/boot/${name}/${signatureOf(name)}`

  const handle = async (request: IncomingMessage, response: ServerResponse) => {
    // One request per connection, so that an admitted connection cannot be kept or reused.
    const admit = admissions.get(request.socket)
    admissions.delete(request.socket)
    if (admit === undefined) return void request.socket.destroy()
    response.setHeader('connection', 'close')
    if (request.url === SUCCESSIONS_PATH) return void response.end(deps.successions)
    const [, name = '', signature, kind, value = ''] = ROUTE.exec(request.url ?? '') ?? []
    const isSigned = signature !== undefined && timingSafeEqual(Buffer.from(signature), Buffer.from(signatureOf(name)))
    const user = isSigned ? (name === DOCTOR_NAME ? name : deps.userOf(name)) : undefined
    if (user === undefined) return void response.writeHead(404).end()
    if (kind === 'error') {
      deps.onError(name, Buffer.from(value, 'hex').toString())
      return void response.end('ok\n')
    }
    const file = (await deps.files()).stored.get(value)
    if (file === undefined) return void response.writeHead(404).end()
    await serve(file, { name, user, admit }, response)
  }

  const serve = async (file: StoredFile, { name, user, admit }: Client, response: ServerResponse) => {
    const download = downloads.get(name) ?? { state: 'served', user, count: 0, response: undefined }
    downloads.set(name, download)
    if (download.count >= MAX_DOWNLOADS_PER_MACHINE) return void response.writeHead(429).end()
    // A machine has one download at a time. An earlier one is left over from a reboot or a broken connection.
    download.response?.destroy()
    download.response = undefined
    const running = [...downloads.values()].filter((other) => other.user === user && other.response !== undefined)
    download.state = running.length >= MAX_DOWNLOADS_PER_USER ? 'busy' : 'served'
    if (download.state === 'busy') return void response.writeHead(503, { 'retry-after': '5' }).end()
    if (name !== DOCTOR_NAME) download.count += 1
    download.response = response
    admit()
    await send(file, response.req, response, deps.clock).finally(() => {
      if (download.response === response) download.response = undefined
    })
  }

  const server = createServer({ maxHeaderSize: MAX_HEADER_BYTES }, (request, response) => {
    handle(request, response).catch((error: unknown) => {
      deps.log.debug({ error }, 'a download of the VM agent failed')
      response.destroy()
    })
  })
  return {
    pathOf,
    serveHttp(socket, admit) {
      admissions.set(socket, admit)
      server.emit('connection', socket)
    },
    async userDataFor(name, join, addresses, service) {
      const { current, stored } = await deps.files()
      const pinned = (deps.pinnedFor?.(name) ?? []).filter(({ sha256 }) => stored.has(sha256))
      const files = current.map((file) => pinned.find(({ arch }) => arch === file.arch) ?? file)
      return renderLaunchScript({
        name,
        join,
        sources: originsOf(addresses),
        path: pathOf(name),
        files,
        ...service,
        timeoutFactor: deps.clock.timeoutFactor,
      })
    },
    downloadOf: (name) => downloads.get(name)?.state,
    sweep() {
      for (const [name, { response }] of downloads) {
        if (name === DOCTOR_NAME || deps.userOf(name) !== undefined) continue
        response?.destroy()
        downloads.delete(name)
      }
    },
  }
}

/** Sends a file, from the requested offset on. */
async function send({ path, bytes }: StoredFile, request: IncomingMessage, response: ServerResponse, clock: Clock) {
  const start = Number(/^bytes=(\d{1,15})-$/.exec(request.headers.range ?? '')?.[1] ?? 0)
  if (start >= bytes) return void response.writeHead(416, { 'content-range': `bytes */${bytes}` }).end()
  const { socket } = request
  const closed = new AbortController()
  socket.once('close', () => closed.abort())
  // The timeout ends only with the connection, because a client may leave the last bytes unread.
  clock.sleep(stretched(clock, RESPONSE_TIMEOUT_MS), closed.signal).then(
    () => socket.destroy(),
    () => undefined,
  )
  if (socket.destroyed) closed.abort()
  const range = start === 0 ? {} : { 'content-range': `bytes ${start}-${bytes - 1}/${bytes}` }
  const headers = {
    'content-type': 'application/octet-stream',
    'content-length': bytes - start,
    'accept-ranges': 'bytes',
  }
  response.writeHead(start === 0 ? 200 : 206, { ...headers, ...range })
  await pipeline(readExecutable(path, { start }), response, { signal: closed.signal })
}
