import { once } from 'node:events'
import type { Socket } from 'node:net'
import type { Log } from '../logging/log.ts'
import { type Clock, timeoutSignal } from '../time/clock.ts'
import { Refusal } from './control-error.ts'
import { readFirstLine } from './lines.ts'
import { type ControlRequest, type ControlResponse, decodeLine, encodeLine, type Fields, REFUSED } from './protocol.ts'

/** Timeout for a client to send its request. */
const REQUEST_TIMEOUT_MS = 5_000
/** Timeout for a client to read a message. Slower clients are disconnected. */
const READ_TIMEOUT_MS = 30_000

const INTERNAL = new Refusal('internal', 'the request failed', "Check the daemon's log.")

/** A client that is waiting for a response. */
export interface ControlClient {
  /** Aborts when the client disconnects or the daemon stops. A final message may still be sent. */
  readonly signal: AbortSignal
  /** Resolves when the socket can take the next message. Rejects if the client has disconnected. */
  send(message: ControlResponse): Promise<void>
}

/** Options for serving control socket clients. */
export interface ControlConnectionOptions {
  readonly clock: Clock
  readonly log: Log
  /** Version of the protocol. */
  readonly version: number
  /** Name and version of the daemon, shown to clients with another protocol version. */
  readonly program: string
  /** Maximum size of a request. */
  readonly maxRequestBytes: number
  /**
   * Handles a request. Returns false if the daemon does not support it.
   *
   * @throws {Refusal} sent to the client
   */
  readonly handle: (request: ControlRequest & Fields, client: ControlClient) => Promise<boolean>
}

/** Serves one client until the connection closes. Never rejects. @param stop - aborts when the daemon stops */
export async function serveClient(socket: Socket, stop: AbortSignal, options: ControlConnectionOptions): Promise<void> {
  const closed = new AbortController()
  socket.on('error', () => socket.destroy())
  socket.once('close', () => closed.abort(new DOMException('the client disconnected', 'AbortError')))
  const client = clientAt(socket, { closed: closed.signal, stop, options })
  await handleRequest(socket, client, options).catch(() => {
    // The client has disconnected, so there is nobody to respond to.
  })
  await close(socket, options.clock)
}

/** Rejects a client as busy without parsing its request. Never rejects. */
export async function rejectClient(socket: Socket, { clock, version }: ControlConnectionOptions): Promise<void> {
  socket.on('error', () => socket.destroy())
  // Closing a socket with unread data resets the connection, and the client would never see the refusal.
  socket.resume()
  socket.write(encodeLine(version, refused(REFUSED.busy, 'too many concurrent clients')))
  await close(socket, clock)
}

function clientAt(
  socket: Socket,
  scope: { readonly closed: AbortSignal; readonly stop: AbortSignal; readonly options: ControlConnectionOptions },
): ControlClient {
  const { closed, stop, options } = scope
  const left = new AbortController()
  let hasResponse = false
  // A client may half-close after its request, as `nc` does, and still gets the first message. After that, a half-close
  // counts as a disconnect, because it is indistinguishable from a killed client.
  const leave = () => {
    if (hasResponse && socket.readableEnded)
      left.abort(new DOMException('the client closed the connection', 'AbortError'))
  }
  socket.once('end', leave)
  return {
    signal: AbortSignal.any([closed, left.signal, stop]),
    async send(message) {
      closed.throwIfAborted()
      if (!socket.write(encodeLine(options.version, message))) await drained(socket, options.clock, closed)
      hasResponse = true
      leave()
    },
  }
}

async function handleRequest(socket: Socket, client: ControlClient, options: ControlConnectionOptions): Promise<void> {
  const { version, program } = options
  const request = await readRequest(socket, client.signal, options)
  if (request === undefined)
    return client.send(refused(REFUSED.malformed, `not a valid request for protocol version ${version}`))
  if (request['v'] !== version) {
    return client.send(refused(REFUSED.otherVersion, `${program} uses protocol version ${version}`))
  }
  try {
    const isKnown = await options.handle(request, client)
    if (!isKnown) await client.send(refused(REFUSED.otherVersion, `${program} does not support this request`))
  } catch (error) {
    if (!(error instanceof Refusal)) {
      client.signal.throwIfAborted()
      options.log.error({ error, command: request.command }, 'control socket request failed')
    }
    const { code, message, hint } = error instanceof Refusal ? error : INTERNAL
    await client.send(refused(code, message, hint))
  }
}

async function readRequest(
  socket: Socket,
  signal: AbortSignal,
  { clock, maxRequestBytes }: ControlConnectionOptions,
): Promise<(ControlRequest & Fields) | undefined> {
  const deadline = timeoutSignal(clock, REQUEST_TIMEOUT_MS, signal)
  try {
    const line = await readFirstLine(socket, maxRequestBytes, deadline.signal)
    const fields = line === undefined ? undefined : decodeLine(line)
    return typeof fields?.['command'] === 'string' ? { ...fields, command: fields['command'] } : undefined
  } catch (error) {
    signal.throwIfAborted()
    if (error !== deadline.signal.reason) throw error
    return undefined
  } finally {
    deadline.cancel()
  }
}

async function drained(socket: Socket, clock: Clock, closed: AbortSignal): Promise<void> {
  const deadline = timeoutSignal(clock, READ_TIMEOUT_MS, closed)
  try {
    await once(socket, 'drain', { signal: deadline.signal })
  } catch (error) {
    socket.destroy()
    throw error
  } finally {
    deadline.cancel()
  }
}

/** Closes the socket after the client has read everything, or after a timeout. */
async function close(socket: Socket, clock: Clock): Promise<void> {
  if (socket.closed) return
  const deadline = timeoutSignal(clock, READ_TIMEOUT_MS)
  socket.destroySoon()
  await once(socket, 'close', { signal: deadline.signal }).catch(() => socket.destroy())
  deadline.cancel()
}

function refused(code: string, message: string, hint?: string): ControlResponse {
  return { type: 'refused', ...{ code, message }, ...(hint === undefined ? {} : { hint }) }
}
