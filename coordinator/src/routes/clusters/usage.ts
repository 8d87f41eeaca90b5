import { CLUSTER_ENDPOINTS } from '@muster/protocol/api/endpoints/clusters.ts'
import { isRealTime } from '@muster/protocol/time/is-real-time.ts'
import { findAdministered } from '../../clusters/administrators.ts'
import { readHistory } from '../../clusters/deployment/history.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'
import { wireTime } from '../../wire-time.ts'

/** The default time range for costs. */
const COSTS_MS = 30 * 86_400_000

/** Registers the routes for clusters' usage history and costs. */
export function registerUsageRoutes(app: App, parts: Parts): void {
  const { store, clock } = parts
  const route = createRouter(app, parts, 'clusters')

  route(CLUSTER_ENDPOINTS.history, {
    response: 'One entry per cloud.',
    errors: ['not-found'],
    handler: async (request) => {
      const { id } = await findAdministered(store.read, accountOf(request), request.params.id)
      return { items: [...(await readHistory(store.read, id, request.query.hours, clock.now()))] }
    },
  })

  route(CLUSTER_ENDPOINTS.costs, {
    response: 'From the day `since`, or the last 30 days by default; oldest first.',
    errors: ['not-found'],
    handler: async (request) => {
      const { id } = await findAdministered(store.read, accountOf(request), request.params.id)
      const since = request.query.since ?? wireTime(clock.now() - COSTS_MS).slice(0, 10)
      if (!isRealTime(since)) throw new ApiError('invalid-request', `${since} is not a valid date.`)
      return { items: [...(await store.read.clusterCosts.since(id, since))] }
    },
  })
}
