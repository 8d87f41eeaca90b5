import type { FastifyReply } from 'fastify'

/** A shared abort reason: creating an error with a stack trace costs more than most responses. */
const CLOSED = new DOMException('the response is closed', 'AbortError')

/** Returns a signal that aborts when the response has been sent or the client has disconnected. */
export function closedSignal(reply: FastifyReply): AbortSignal {
  const closed = new AbortController()
  reply.raw.once('close', () => closed.abort(CLOSED))
  if (reply.raw.destroyed) closed.abort(CLOSED)
  return closed.signal
}
