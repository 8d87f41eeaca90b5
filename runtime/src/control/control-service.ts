import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import { aborted } from '../async/aborted.ts'
import type { Service } from '../lifecycle/service.ts'
import type { Random } from '../time/random.ts'
import { retry } from '../time/retry.ts'
import { listenAtSocket } from './control-socket.ts'
import { type ControlConnectionOptions, rejectClient, serveClient } from './serve-client.ts'

/** Clients at once; further ones are turned away. */
const MAX_CLIENTS = 64
const LISTEN_BACKOFF = { baseMs: 1_000, maxMs: 60_000 }

/** How a daemon answers at its control socket. */
export interface ControlServiceOptions extends ControlConnectionOptions {
  readonly random: Random
  /** Path of the socket; its directory is made if it is missing. */
  readonly socket: string
}

/**
 * Answers commands of this machine at a socket that only the daemon's user may use. When the socket cannot be made, the
 * daemon runs without it, logs that once, and tries again. At the end, answers in progress are stopped and ended first.
 */
export function createControlService(options: ControlServiceOptions): Service {
  return {
    name: 'control socket',
    async run({ signal, ready }) {
      const connections = new Set<Promise<void>>()
      const open = async () => {
        const server = createServer({ allowHalfOpen: true }, (socket) => {
          const isBusy = connections.size >= MAX_CLIENTS
          const connection = isBusy ? rejectClient(socket, options) : serveClient(socket, signal, options)
          connections.add(connection)
          void connection.finally(() => connections.delete(connection))
        })
        const remove = await listenAtSocket(server, options.socket)
        server.on('error', (error) => options.log.warn({ error }, 'cannot accept a client at the control socket'))
        return { server, remove }
      }
      const { server, remove } = await untilOpen(open, options, { signal, ready })
      ready()
      await aborted(signal)
      const closed = once(server, 'close')
      server.close()
      await Promise.all(connections)
      await closed
      remove()
    },
  }
}

function untilOpen<T extends { readonly server: Server }>(
  open: () => Promise<T>,
  { clock, random, log, socket }: ControlServiceOptions,
  { signal, ready }: Parameters<Service['run']>[0],
): Promise<T> {
  let isLogged = false
  return retry(open, {
    attempts: Number.POSITIVE_INFINITY,
    ...LISTEN_BACKOFF,
    ...{ clock, random, signal },
    onRetry(error) {
      ready()
      if (!isLogged) log.warn({ error, socket }, 'cannot open the control socket; retrying')
      isLogged = true
    },
  })
}
