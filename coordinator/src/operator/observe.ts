import type { FastifyReply, FastifyRequest } from 'fastify'
import type { App, Parts } from '../parts.ts'

/** Routes that machines and agents poll constantly. */
const EXCHANGES = ['/api/v2/machines/self/exchange', '/api/v2/clouds/self/exchange']
/** Long-lived routes, whose duration does not reflect server performance. */
const WAITING = new Set([
  '/api/v2/pairings/:id/messages',
  ...EXCHANGES,
  '/api/v2/orders/:id',
  '/api/v2/events',
  '/api/v2/administration/audit-log',
  '/dist/sha256/:sha256',
  '/dist/appliance/:file',
])
const KNOWN_METHODS = new Set(['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'])

/**
 * Records metrics and a log line for every response, by route and never by path or query. Successful reads are logged
 * at debug level, because a log line costs as much as a query.
 */
export function observeRequests(app: App, parts: Parts): void {
  app.addHook('onResponse', (request: FastifyRequest, reply: FastifyReply, done) => {
    const route = request.routeOptions.url ?? 'none'
    const method = KNOWN_METHODS.has(request.method) ? request.method : 'other'
    const status = reply.statusCode
    if (!WAITING.has(route)) parts.metrics.request({ method, route, status }, reply.elapsedTime / 1000)
    const fields = { requestId: request.id, method, route, status, durationMs: Math.round(reply.elapsedTime) }
    const isReading = request.method === 'GET' || request.method === 'HEAD' || EXCHANGES.includes(route)
    if (isReading && status < 400) parts.log.debug(fields, 'request completed')
    else parts.log.info(fields, 'request completed')
    done()
  })
}
