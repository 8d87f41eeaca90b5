import type { Socket } from 'node:net'
import { systemCode } from '../files/system-error.ts'
import { ControlError, Refusal } from './control-error.ts'
import { connectToSocket } from './control-socket.ts'
import { readLines } from './lines.ts'
import { type ControlRequest, type ControlResponse, decodeLine, encodeLine, type Fields, REFUSED } from './protocol.ts'

/** Maximum length of a response message. It fits a cluster with thousands of members. */
const MAX_MESSAGE_CHARS = 8 * 1024 * 1024

/** Options for `requestDaemon`. */
export interface DaemonRequestOptions<A extends ControlResponse> {
  /** Path of the daemon's control socket. */
  readonly socket: string
  /** The client's protocol version. */
  readonly version: number
  /** Validates a message. Returns undefined if it is not a valid response. */
  readonly decode: (message: Fields) => A | undefined
  /** Whether this message is the last of the response. */
  readonly isLast: (response: A) => boolean
  /** Closes the connection immediately. */
  readonly signal: AbortSignal
  /** Signals the daemon to stop. Its remaining messages are still read. @default never */
  readonly stop?: AbortSignal
}

/**
 * Sends one request to a daemon and yields the response messages.
 *
 * @throws {ControlError} see its codes; {Refusal} the daemon refused; the signal's reason when aborted
 */
export async function* requestDaemon<A extends ControlResponse>(
  request: ControlRequest,
  options: DaemonRequestOptions<A>,
): AsyncGenerator<A, void, undefined> {
  const { signal, stop } = options
  const socket = await connect(options)
  const onAbort = () => socket.destroy()
  const onStop = () => void socket.end()
  signal.addEventListener('abort', onAbort, { once: true })
  stop?.addEventListener('abort', onStop, { once: true })
  try {
    socket.write(encodeLine(options.version, request))
    if (stop?.aborted === true) onStop()
    for await (const line of readLines(socket, MAX_MESSAGE_CHARS)) {
      const response = parseResponse(line, options)
      yield response
      if (options.isLast(response)) return
    }
  } catch (error) {
    signal.throwIfAborted()
    if (error instanceof ControlError || error instanceof Refusal) throw error
    throw new ControlError('cut-off', 'the connection was lost during the response', error)
  } finally {
    signal.removeEventListener('abort', onAbort)
    stop?.removeEventListener('abort', onStop)
    socket.destroy()
  }
  signal.throwIfAborted()
  throw new ControlError('cut-off', 'the connection closed before the response was complete')
}

async function connect({
  socket,
  signal,
}: Pick<DaemonRequestOptions<ControlResponse>, 'socket' | 'signal'>): Promise<Socket> {
  try {
    return await connectToSocket(socket, signal)
  } catch (cause) {
    signal.throwIfAborted()
    const code = systemCode(cause)
    if (code === 'EACCES' || code === 'EPERM') {
      throw new ControlError('not-permitted', `only the owner of ${socket} can use it`, cause)
    }
    // The daemon is not accepting connections, and its backlog is full.
    if (code === 'EAGAIN') throw new ControlError('busy', `too many clients are waiting on ${socket}`, cause)
    throw new ControlError('no-daemon', `no daemon is listening on ${socket}`, cause)
  }
}

function parseResponse<A extends ControlResponse>(line: string, { version, decode }: DaemonRequestOptions<A>): A {
  const message = decodeLine(line)
  if (message?.['type'] === 'refused') throw refusalIn(message)
  if (message === undefined || message['v'] !== version) {
    throw new ControlError('other-version', `it does not support protocol version ${version}`)
  }
  const response = decode(message)
  if (response === undefined) throw new ControlError('other-version', 'its response has an unknown format')
  return response
}

function refusalIn({ code, message, hint }: Fields): ControlError | Refusal {
  const text = typeof message === 'string' ? message : 'no reason given'
  if (code === REFUSED.busy) return new ControlError('busy', text)
  // This client's requests are well formed, so the daemon must expect another format.
  if (code === REFUSED.malformed || code === REFUSED.otherVersion) return new ControlError('other-version', text)
  return new Refusal(typeof code === 'string' ? code : 'internal', text, typeof hint === 'string' ? hint : undefined)
}
