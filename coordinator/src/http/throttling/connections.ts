import type { Server, Socket } from 'node:net'
import { createFairSlots } from '../../fairness/fair-slots.ts'
import { groupsOf } from '../../fairness/groups.ts'

/**
 * Limits open connections, including idle ones. At the limit, the busiest host's oldest connection is closed to admit
 * another host.
 */
export function boundConnections(server: Server, limit: number): void {
  const slots = createFairSlots({ capacity: limit })
  server.on('connection', (socket) => {
    const groups = groupsOf(socket.remoteAddress ?? '', false)
    const leave = slots.take({ groups, evict: () => socket.destroy() })
    if (leave === undefined) socket.destroy()
    else socket.once('close', leave)
  })
}

/**
 * Closes never-used connections on shutdown. Browsers and `fetch` open some in advance, and Node would wait a minute
 * for their first request.
 */
export function closeUnusedConnections(server: Server, stopping: AbortSignal): void {
  const open = new Set<Socket>()
  server.on('connection', (socket) => {
    open.add(socket)
    socket.once('close', () => open.delete(socket))
  })
  stopping.addEventListener('abort', () => {
    for (const socket of open) if (socket.bytesRead === 0) socket.destroy()
  })
}
