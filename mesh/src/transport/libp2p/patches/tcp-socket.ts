import { Socket } from 'node:net'
import type { MultiaddrConnection } from '@libp2p/interface'

/** The socket of a TCP connection, which libp2p's type does not show; relayed connections have none. */
export function tcpSocketOf(connection: MultiaddrConnection): Socket | undefined {
  return 'socket' in connection && connection.socket instanceof Socket ? connection.socket : undefined
}

/**
 * Patches a connection to send everything written in one turn with one system call. Noise splits a message into a
 * length, parts and a tag, and libp2p writes each on its own.
 *
 * Gain: the 2 bytes of a length no longer cost a system call and a packet of their own (`tcp-socket.integration.test.ts`).
 */
export function batchWrites(connection: MultiaddrConnection): void {
  const socket = tcpSocketOf(connection)
  if (socket === undefined) return
  const send = connection.send.bind(connection)
  let isCorked = false
  connection.send = (data) => {
    if (!isCorked) {
      isCorked = true
      socket.cork()
      process.nextTick(() => {
        isCorked = false
        socket.uncork()
      })
    }
    return send(data)
  }
}
