import { aborted } from '@muster/runtime/async/aborted.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import Fastify from 'fastify'
import { prometheusContentType } from 'prom-client'
import { renderMeshMetrics } from '../clusters/mesh/metrics.ts'
import type { Parts } from '../parts.ts'
import type { ListenAddress } from '../service.ts'
import { renderFleetMetrics } from './fleet-metrics.ts'
import { createHealthCheck } from './health.ts'

declare module 'fastify' {
  interface FastifyInstance {
    /** Returns all metrics in the exposition format of Prometheus. */
    renderMetrics(): Promise<string>
  }
}

const MAX_CONNECTIONS = 64
const REQUEST_TIMEOUT_MS = 10_000

/** Renders all metrics. If the store fails, those of the process remain, and report the failure. */
export async function renderAllMetrics(parts: Parts): Promise<string> {
  const { metrics, meshes, log } = parts
  for (const { name, isOk } of await createHealthCheck(parts)()) metrics.check(name, isOk)
  const fleet = await renderFleetMetrics(parts).catch((error: unknown) => {
    log.error({ error }, 'metrics collection failed')
    return ''
  })
  metrics.check('metrics', fleet !== '')
  return (await metrics.render()) + fleet + (meshes === undefined ? '' : renderMeshMetrics(meshes.all()))
}

/** Serves `/metrics`, without authentication, on a port of its own. Concurrent scrapes share one collection. */
export function createMetricsService(render: () => Promise<string>, address: ListenAddress): Service {
  return {
    name: 'metrics',
    async run({ signal, ready }) {
      const app = Fastify({ forceCloseConnections: true, requestTimeout: REQUEST_TIMEOUT_MS })
      app.server.maxConnections = MAX_CONNECTIONS
      let pending: Promise<string> | undefined
      app.get('/metrics', async (_request, reply) => {
        pending ??= render().finally(() => {
          pending = undefined
        })
        return reply.type(prometheusContentType).send(await pending)
      })
      try {
        await app.listen(address)
        ready()
        await aborted(signal)
      } finally {
        await app.close()
      }
    },
  }
}
