import type { Socket } from 'node:net'
import { systemCode } from '../files/system-error.ts'
import { ControlError, Refusal } from './control-error.ts'
import { connectToSocket } from './control-socket.ts'
import { readLines } from './lines.ts'
import { type ControlRequest, type ControlResponse, decodeLine, encodeLine, type Fields, REFUSED } from './protocol.ts'

/** Longest message that a client takes: a cluster of some thousands of members. */
const MAX_MESSAGE_CHARS = 8 * 1024 * 1024

/** How a daemon is asked. */
export interface DaemonRequestOptions<A extends ControlResponse> {
  /** Path of its socket. */
  readonly socket: string
  /** Version of the protocol that the client speaks. */
  readonly version: number
  /** Checks a message; undefined when it is not an answer to the question. */
  readonly decode: (message: Fields) => A | undefined
  /** Whether the answer ends with this message. */
  readonly isLast: (response: A) => boolean
  /** Ends the connection at once. */
  readonly signal: AbortSignal
  /** Tells the daemon to stop; its messages until the last one are still read. @default never */
  readonly stop?: AbortSignal
}

/**
 * Asks a daemon one question and yields its messages.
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
    throw new ControlError('cut-off', 'the connection broke in the middle of an answer', error)
  } finally {
    signal.removeEventListener('abort', onAbort)
    stop?.removeEventListener('abort', onStop)
    socket.destroy()
  }
  signal.throwIfAborted()
  throw new ControlError('cut-off', 'the connection ended before the answer did')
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
      throw new ControlError('not-permitted', `${socket} may be used by its owner only`, cause)
    }
    // The queue of a daemon that does not accept connections is full.
    if (code === 'EAGAIN') throw new ControlError('busy', `too many clients wait at ${socket}`, cause)
    throw new ControlError('no-daemon', `no daemon listens at ${socket}`, cause)
  }
}

function parseResponse<A extends ControlResponse>(line: string, { version, decode }: DaemonRequestOptions<A>): A {
  const message = decodeLine(line)
  if (message?.['type'] === 'refused') throw refusalIn(message)
  if (message === undefined || message['v'] !== version) {
    throw new ControlError('other-version', `it does not speak version ${version} of the protocol`)
  }
  const response = decode(message)
  if (response === undefined) throw new ControlError('other-version', 'its answer has an unknown format')
  return response
}

function refusalIn({ code, message, hint }: Fields): ControlError | Refusal {
  const text = typeof message === 'string' ? message : 'it gave no reason'
  if (code === REFUSED.busy) return new ControlError('busy', text)
  // This client's questions are well formed, so the daemon knows them in another form.
  if (code === REFUSED.malformed || code === REFUSED.otherVersion) return new ControlError('other-version', text)
  return new Refusal(typeof code === 'string' ? code : 'internal', text, typeof hint === 'string' ? hint : undefined)
}
