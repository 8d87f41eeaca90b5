import { once } from 'node:events'
import type { Socket } from 'node:net'
import type { Log } from '../logging/log.ts'
import { type Clock, timeoutSignal } from '../time/clock.ts'
import { Refusal } from './control-error.ts'
import { readFirstLine } from './lines.ts'
import { type ControlRequest, type ControlResponse, decodeLine, encodeLine, type Fields, REFUSED } from './protocol.ts'

/** Time for a client to send its question. */
const REQUEST_TIMEOUT_MS = 5_000
/** Time for a client to make room for the next message; a slower one is cut off. */
const READ_TIMEOUT_MS = 30_000

const INTERNAL = new Refusal('internal', 'the question failed', 'Look at the log of the daemon.')

/** A client that waits for its answer. */
export interface ControlClient {
  /** Aborts when the client has gone or the daemon stops. The answer may still be ended by a last message. */
  readonly signal: AbortSignal
  /** Resolves when there is room for the next message; rejects when the client has gone. */
  send(message: ControlResponse): Promise<void>
}

/** How a daemon talks with its clients. */
export interface ControlConnectionOptions {
  readonly clock: Clock
  readonly log: Log
  /** Version of the protocol. */
  readonly version: number
  /** Name and version of the daemon, for clients that speak another version of the protocol. */
  readonly program: string
  /** Longest question, in bytes. */
  readonly maxRequestBytes: number
  /**
   * Answers a question; false when the daemon does not know it.
   *
   * @throws {Refusal} sent to the client
   */
  readonly handle: (request: ControlRequest & Fields, client: ControlClient) => Promise<boolean>
}

/** Talks with one client to its end. Never rejects. @param stop - aborts when the daemon stops */
export async function serveClient(socket: Socket, stop: AbortSignal, options: ControlConnectionOptions): Promise<void> {
  const closed = new AbortController()
  socket.on('error', () => socket.destroy())
  socket.once('close', () => closed.abort(new DOMException('the client has gone', 'AbortError')))
  const client = clientAt(socket, { closed: closed.signal, stop, options })
  await handleRequest(socket, client, options).catch(() => {
    // The client has gone: no one is left to answer.
  })
  await close(socket, options.clock)
}

/** Refuses a client whatever its question is. Never rejects. */
export async function rejectClient(socket: Socket, { clock, version }: ControlConnectionOptions): Promise<void> {
  socket.on('error', () => socket.destroy())
  // A socket that is closed with its question unread breaks the connection, and the client never sees why.
  socket.resume()
  socket.write(encodeLine(version, refused(REFUSED.busy, 'too many clients ask at once')))
  await close(socket, clock)
}

function clientAt(
  socket: Socket,
  scope: { readonly closed: AbortSignal; readonly stop: AbortSignal; readonly options: ControlConnectionOptions },
): ControlClient {
  const { closed, stop, options } = scope
  const left = new AbortController()
  let hasResponse = false
  // A client may end its side after the question, as `nc` does, and still gets the first message. Later than that, a
  // client that ends its side has gone: a killed one looks the same.
  const leave = () => {
    if (hasResponse && socket.readableEnded) left.abort(new DOMException('the client has left', 'AbortError'))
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
  if (request === undefined) return client.send(refused(REFUSED.malformed, `no question of version ${version}`))
  if (request['v'] !== version) {
    return client.send(refused(REFUSED.otherVersion, `${program} speaks version ${version} of the protocol`))
  }
  try {
    const isKnown = await options.handle(request, client)
    if (!isKnown)
      await client.send(refused(REFUSED.otherVersion, `${program} does not know this question, or not in this form`))
  } catch (error) {
    if (!(error instanceof Refusal)) {
      client.signal.throwIfAborted()
      options.log.error({ error, command: request.command }, 'cannot answer a question at the control socket')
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

/** Lets the client read what was sent, within its time. */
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
