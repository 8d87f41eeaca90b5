import type { Socket } from 'node:net'
import { StringDecoder } from 'node:string_decoder'

const NEWLINE = 0x0a

/**
 * Reads a client's first line and discards the rest. Returns undefined if the line is incomplete or too long.
 *
 * @throws the signal's reason
 */
export function readFirstLine(socket: Socket, maxBytes: number, signal: AbortSignal): Promise<string | undefined> {
  const { promise, resolve, reject } = Promise.withResolvers<string | undefined>()
  const received: Buffer[] = []
  let size = 0
  const onData = (bytes: Buffer) => {
    const end = bytes.indexOf(NEWLINE)
    const piece = end < 0 ? bytes : bytes.subarray(0, end)
    received.push(piece)
    size += piece.length
    if (size > maxBytes) resolve(undefined)
    else if (end >= 0) resolve(Buffer.concat(received).toString('utf8'))
  }
  const onEnd = () => resolve(undefined)
  const onAbort = () => reject(signal.reason)
  socket.on('data', onData).once('end', onEnd)
  signal.addEventListener('abort', onAbort, { once: true })
  if (signal.aborted) onAbort()
  return promise.finally(() => {
    socket.off('data', onData).off('end', onEnd).resume()
    signal.removeEventListener('abort', onAbort)
  })
}

/**
 * Yields lines until the peer closes. An unterminated last line is dropped.
 *
 * @throws {RangeError} a line exceeds `maxChars`; socket errors
 */
export async function* readLines(socket: Socket, maxChars: number): AsyncGenerator<string, void, undefined> {
  const decoder = new StringDecoder('utf8')
  let pending = ''
  for await (const bytes of socket) {
    const parts = (pending + decoder.write(bytes as Buffer)).split('\n')
    pending = parts.pop() ?? ''
    if (pending.length > maxChars) throw new RangeError(`line exceeds ${maxChars} characters`)
    yield* parts
  }
}
