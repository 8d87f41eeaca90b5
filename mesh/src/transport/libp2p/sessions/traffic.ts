import type { Socket } from 'node:net'
import type { MultiaddrConnection } from '@libp2p/interface'
import type { TrafficCounts } from '../../network-host.ts'
import { tcpSocketOf } from '../patches/tcp-socket.ts'

/** Counts the traffic of the host's sockets. */
export interface Traffic {
  /** Adds a new connection. */
  watch(connection: MultiaddrConnection): void
  counts(): TrafficCounts
}

/** Creates a counter. Relayed connections have no socket; their traffic counts with that of the relay. */
export function createTraffic(): Traffic {
  const open = new Set<Socket>()
  let receivedBytes = 0
  let sentBytes = 0
  return {
    watch(connection) {
      const socket = tcpSocketOf(connection)
      if (socket === undefined || open.has(socket)) return
      open.add(socket)
      socket.once('close', () => {
        open.delete(socket)
        receivedBytes += socket.bytesRead
        sentBytes += socket.bytesWritten
      })
    },
    counts() {
      const sockets = [...open]
      return {
        receivedBytes: sockets.reduce((sum, { bytesRead }) => sum + bytesRead, receivedBytes),
        sentBytes: sockets.reduce((sum, { bytesWritten }) => sum + bytesWritten, sentBytes),
      }
    },
  }
}
