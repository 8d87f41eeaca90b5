import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { formatListenAddress, type ListenAddress } from './listen-address.ts'
import { openListener } from './open-listener.ts'

const MAX_CONNECTIONS = 16
const REQUEST_TIMEOUT_MS = 5_000
const MAX_HEADER_BYTES = 8 * 1024
/** Prometheus text format. */
const CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

/** Dependencies of `createMetricsService`. */
export interface MetricsDeps {
  readonly listen: ListenAddress
  /** Renders the current metrics in Prometheus text format. */
  readonly render: () => string
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly onListening?: (endpoint: ListenAddress) => void
}

/** Serves the agent's metrics at `/metrics` on a loopback address. A failure to listen is logged once and retried. */
export function createMetricsService(parts: MetricsDeps): Service {
  const { listen, clock, random, log } = parts
  return {
    name: 'metrics',
    async run({ signal, ready }) {
      ready()
      const server = await openListener(() => open(parts), {
        clock,
        random,
        signal,
        onError(error) {
          const code = systemCode(error) ?? 'error'
          log.warn({ code, error }, `cannot serve metrics at ${formatListenAddress(listen)} (${code}); retrying`)
        },
      })
      if (!signal.aborted) await once(signal, 'abort')
      server.closeAllConnections()
      server.close()
    },
  }
}

async function open({ listen, render, onListening }: MetricsDeps): Promise<Server> {
  // Imported on first use, since most agents serve no metrics.
  const { createServer } = await import('node:http')
  const limits = {
    maxHeaderSize: MAX_HEADER_BYTES,
    headersTimeout: REQUEST_TIMEOUT_MS,
    requestTimeout: REQUEST_TIMEOUT_MS,
  }
  const server = createServer(limits, (request, response) => serve(request, response, render))
  server.maxConnections = MAX_CONNECTIONS
  server.listen({ ...listen })
  await once(server, 'listening')
  const bound = server.address()
  onListening?.({ host: listen.host, port: typeof bound === 'object' ? (bound?.port ?? listen.port) : listen.port })
  return server
}

function serve({ method, url }: IncomingMessage, response: ServerResponse, render: () => string): void {
  if (method !== 'GET' && method !== 'HEAD') response.writeHead(405, { allow: 'GET, HEAD' }).end()
  else if (url?.split('?')[0] !== '/metrics') response.writeHead(404).end()
  else response.writeHead(200, { 'content-type': CONTENT_TYPE }).end(method === 'HEAD' ? undefined : render())
}
