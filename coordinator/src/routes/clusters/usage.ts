import { isRealTime } from '@muster/protocol/time/is-real-time.ts'
import { ClusterId } from '@muster/protocol/wire/clusters/clusters.ts'
import { CloudDayCosts, Day } from '@muster/protocol/wire/clusters/costs.ts'
import { CloudHistory, MAX_HISTORY_HOURS } from '@muster/protocol/wire/clusters/usage.ts'
import { pageOf } from '@muster/protocol/wire/common.ts'
import { Type } from 'typebox'
import { findAdministered } from '../../clusters/administrators.ts'
import { readHistory } from '../../clusters/deployment/history.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import { needsAccount, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import { wireTime } from '../../wire-time.ts'

const tags = ['clusters']
const ById = Type.Object({ id: ClusterId })
const HistoryQuery = Type.Object({ hours: Type.Integer({ minimum: 1, maximum: MAX_HISTORY_HOURS, default: 24 }) })
const CostQuery = Type.Object({ since: Type.Optional(Day) })
/** The default time range for costs. */
const COSTS_MS = 30 * 86_400_000
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const

/** Registers the routes for clusters' usage history and costs. */
export function registerUsageRoutes(app: App, { guards, store, clock }: Parts): void {
  app.get('/clusters/:id/history', {
    onRequest: guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'getClusterHistory',
      summary: 'Get a cluster’s running machines, desired count and demand over time',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: HistoryQuery,
      response: { 200: success(pageOf(CloudHistory), 'One entry per cloud.'), ...problems(...account) },
    },
    handler: async (request) => {
      const { id } = await findAdministered(store.read, accountOf(request), request.params.id)
      return { items: [...(await readHistory(store.read, id, request.query.hours, clock.now()))] }
    },
  })

  app.get('/clusters/:id/costs', {
    onRequest: guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'getClusterCosts',
      summary: 'Get a cluster’s machine time and cost by cloud and day',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: CostQuery,
      response: {
        200: success(pageOf(CloudDayCosts), 'From the day `since`, or the last 30 days by default; oldest first.'),
        ...problems(...account),
      },
    },
    handler: async (request) => {
      const { id } = await findAdministered(store.read, accountOf(request), request.params.id)
      const since = request.query.since ?? wireTime(clock.now() - COSTS_MS).slice(0, 10)
      if (!isRealTime(since)) throw new ApiError('invalid-request', `${since} is not a valid date.`)
      return { items: [...(await store.read.clusterCosts.since(id, since))] }
    },
  })
}
