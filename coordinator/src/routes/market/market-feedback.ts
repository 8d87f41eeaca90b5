import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { EntryId, ModeratedEntry, Moderation, NewReport } from '@muster/protocol/wire/contexts/market.ts'
import { Type } from 'typebox'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { needsAccount, noContent, problems, success } from '../../http/route-schemas.ts'
import { moderate, presentModerated } from '../../market/moderate.ts'
import type { App, Parts } from '../../parts.ts'
import { requireDiskSpace } from '../../storage-quota.ts'
import { isListed } from '../../store/market/market.ts'
import type { Transaction } from '../../store/store.ts'

const SMALL_BODY = 5000
const ROW_BYTES = 512
const ById = Type.Object({ id: EntryId })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const
const refusals = ['not-signed-in', 'scope-missing', 'not-operator', 'cross-site'] as const

/** Registers the routes for stars, reports and moderation in the market. */
export function registerMarketFeedbackRoutes(app: App, parts: Parts): void {
  const { store } = parts
  const tags = ['market']
  const change = (id: string, act: (tx: Transaction) => Promise<void>) =>
    parts.store.write(async (tx) => {
      const entry = await tx.market.find(id)
      if (entry === undefined || !isListed(entry)) throw notFound()
      requireDiskSpace(parts, ROW_BYTES)
      await act(tx)
    })

  for (const [method, isStarred] of [
    ['PUT', true],
    ['DELETE', false],
  ] as const) {
    app.route({
      method,
      url: '/market/:id/star',
      onRequest: parts.guards.account('contexts:write'),
      schema: {
        tags,
        operationId: isStarred ? 'starMarketEntry' : 'unstarMarketEntry',
        summary: isStarred ? 'Star an entry' : 'Unstar an entry',
        ...needsAccount('contexts:write'),
        params: ById,
        response: { 204: noContent, ...problems(...account) },
      },
      handler: async (request, reply) => {
        const { id } = request.params
        const { accountId } = accountOf(request)
        await change(id, (tx) => tx.marketFeedback.setStar(id, accountId, isStarred))
        return reply.code(204).send(null)
      },
    })
  }

  app.put('/market/:id/report', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('contexts:write'),
    schema: {
      tags,
      operationId: 'reportMarketEntry',
      summary: 'Report an entry to the operators',
      ...needsAccount('contexts:write'),
      params: ById,
      body: NewReport,
      response: { 204: noContent, ...problems(...account) },
    },
    handler: async (request, reply) => {
      const { id } = request.params
      const { accountId, requestedAt: reportedAt } = accountOf(request)
      const { reason } = request.body
      await change(id, (tx) => tx.marketFeedback.report(id, accountId, { reason, reportedAt }))
      return reply.code(204).send(null)
    },
  })

  app.get('/administration/market', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags: ['administration'],
      operationId: 'listModeratedEntries',
      summary: 'List reported or hidden market entries',
      ...needsAccount('administration:read'),
      querystring: PageQuery,
      response: {
        200: success(pageOf(ModeratedEntry), 'Includes each entry’s reports, newest first.'),
        ...problems(...refusals, 'invalid-cursor'),
      },
    },
    handler: async (request, reply) =>
      parts.paginate(request, reply, {
        scope: ['administration', 'market'],
        query: request.query,
        read: (page) => store.read.marketFeedback.flagged(page),
        keyOf: (id) => id,
        present: (ids) => presentModerated(store.read, ids),
      }),
  })

  app.put('/administration/market/:id', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.operator('administration:write'),
    schema: {
      tags: ['administration'],
      operationId: 'moderateMarketEntry',
      summary: 'Mark an entry as official, or hide or unhide it, which closes its reports',
      ...needsAccount('administration:write'),
      params: ById,
      body: Moderation,
      response: { 204: noContent, ...problems(...refusals, 'not-found') },
    },
    handler: async (request, reply) => {
      await store.write((tx) => moderate(parts, tx, accountOf(request), request.params.id, request.body))
      return reply.code(204).send(null)
    },
  })
}
