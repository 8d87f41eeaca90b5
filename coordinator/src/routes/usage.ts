import { isRealTime } from '@muster/protocol/time/is-real-time.ts'
import { ClusterId } from '@muster/protocol/wire/clusters.ts'
import { pageOf } from '@muster/protocol/wire/common.ts'
import { CloudDayCosts, Day } from '@muster/protocol/wire/costs.ts'
import { CloudHistory, MAX_HISTORY_HOURS } from '@muster/protocol/wire/usage.ts'
import { Type } from 'typebox'
import { readHistory } from '../clusters/deployment/history.ts'
import { ApiError } from '../http/api-error.ts'
import { answer, needsAccount, problems } from '../http/replies.ts'
import type { App, Parts } from '../parts.ts'
import { wireTime } from '../wire-time.ts'
import { findCluster } from './clusters.ts'

const tags = ['clusters']
const ById = Type.Object({ id: ClusterId })
const HistoryQuery = Type.Object({ hours: Type.Integer({ minimum: 1, maximum: MAX_HISTORY_HOURS, default: 24 }) })
const CostQuery = Type.Object({ since: Type.Optional(Day) })
/** When nothing else is asked for. */
const COSTS_MS = 30 * 86_400_000
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const

/** What clusters have used, and what that has cost. */
export function registerUsageRoutes(app: App, { guards, store, clock }: Parts): void {
  app.get('/clusters/:id/history', {
    onRequest: guards.account('clusters:read'),
    schema: {
      tags,
      summary: 'How many machines a cluster had, wanted and needed',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: HistoryQuery,
      response: { 200: answer(pageOf(CloudHistory), 'One entry for each cloud.'), ...problems(...account) },
    },
    handler: async (request) => {
      const { id } = await findCluster(store.read, request, request.params.id)
      return { items: [...(await readHistory(store.read, id, request.query.hours, clock.now()))] }
    },
  })

  app.get('/clusters/:id/costs', {
    onRequest: guards.account('clusters:read'),
    schema: {
      tags,
      summary: 'Machine time and money of a cluster, by cloud and day',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: CostQuery,
      response: {
        200: answer(pageOf(CloudDayCosts), 'From the day `since` on, else of the last 30 days; oldest first.'),
        ...problems(...account),
      },
    },
    handler: async (request) => {
      const { id } = await findCluster(store.read, request, request.params.id)
      const since = request.query.since ?? wireTime(clock.now() - COSTS_MS).slice(0, 10)
      if (!isRealTime(since)) throw new ApiError('invalid-request', `The calendar has no ${since}.`)
      return { items: [...(await store.read.clusterCosts.since(id, since))] }
    },
  })
}
