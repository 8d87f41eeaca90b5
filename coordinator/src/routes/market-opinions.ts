import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { EntryId } from '@muster/protocol/wire/entry-notices.ts'
import { Counting, ModeratedEntry, Moderation, NewReport } from '@muster/protocol/wire/market.ts'
import { Type } from 'typebox'
import { notFound } from '../http/api-error.ts'
import { accountOf } from '../http/guard.ts'
import { answer, needsAccount, noContent, problems } from '../http/replies.ts'
import { moderate, presentModerated } from '../market/moderate.ts'
import type { App, Parts } from '../parts.ts'
import { requireRoom } from '../storage-quota.ts'
import { isListed } from '../store/market.ts'
import type { Transaction } from '../store/store.ts'

const SMALL_BODY = 5000
const ROW_BYTES = 512
const ById = Type.Object({ id: EntryId })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const
const refusals = ['not-signed-in', 'scope-missing', 'not-operator', 'cross-site'] as const

/** What people think of entries of the market, and what operators do about it. */
export function registerMarketOpinionRoutes(app: App, parts: Parts): void {
  registerOpinions(app, parts)
  registerCounting(app, parts)
  registerModeration(app, parts)
}

function registerOpinions(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('contexts:write')
  const tags = ['market']
  const change = (id: string, act: (tx: Transaction) => Promise<void>) =>
    parts.store.write(async (tx) => {
      const entry = await tx.market.find(id)
      if (entry === undefined || !isListed(entry)) throw notFound()
      requireRoom(parts, ROW_BYTES)
      await act(tx)
    })

  for (const [method, isStarred] of [
    ['PUT', true],
    ['DELETE', false],
  ] as const) {
    app.route({
      method,
      url: '/market/:id/star',
      onRequest,
      schema: {
        tags,
        summary: isStarred ? 'Say that an entry is good' : 'Take that back',
        ...needsAccount('contexts:write'),
        params: ById,
        response: { 204: noContent, ...problems(...account) },
      },
      handler: async (request, reply) => {
        const { id } = request.params
        const { accountId } = accountOf(request)
        await change(id, (tx) => tx.marketOpinions.setStar(id, accountId, isStarred))
        return reply.code(204).send(null)
      },
    })
  }

  app.put('/market/:id/report', {
    bodyLimit: SMALL_BODY,
    onRequest,
    schema: {
      tags,
      summary: 'Tell the operators what is wrong with an entry',
      ...needsAccount('contexts:write'),
      params: ById,
      body: NewReport,
      response: { 204: noContent, ...problems(...account) },
    },
    handler: async (request, reply) => {
      const { id } = request.params
      const { accountId, askedAt: reportedAt } = accountOf(request)
      const { reason } = request.body
      await change(id, (tx) => tx.marketOpinions.report(id, accountId, { reason, reportedAt }))
      return reply.code(204).send(null)
    },
  })
}

function registerCounting(app: App, parts: Parts): void {
  const { store } = parts
  const tags = ['market']
  const refused = ['not-signed-in', 'scope-missing', 'cross-site'] as const

  app.get('/account/counting', {
    onRequest: parts.guards.account('contexts:read'),
    schema: {
      tags,
      summary: 'Whether your machines count among those that use a published context',
      ...needsAccount('contexts:read'),
      response: { 200: answer(Counting, 'At first they do not.'), ...problems(...refused) },
    },
    handler: async (request) => ({ isCounted: await store.read.marketUsage.isCounted(accountOf(request).accountId) }),
  })

  app.put('/account/counting', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('contexts:write'),
    schema: {
      tags,
      summary: 'Let your machines be counted, or not any more',
      ...needsAccount('contexts:write'),
      body: Counting,
      response: { 204: noContent, ...problems(...refused) },
    },
    handler: async (request, reply) => {
      const { isCounted } = request.body
      await store.write((tx) => tx.marketUsage.setCounted(accountOf(request).accountId, isCounted))
      return reply.code(204).send(null)
    },
  })
}

function registerModeration(app: App, parts: Parts): void {
  const { store } = parts
  const tags = ['administration']

  app.get('/administration/market', {
    onRequest: parts.guards.operator('administration:read'),
    schema: {
      tags,
      summary: 'List the entries of the market that were reported or hidden',
      ...needsAccount('administration:read'),
      querystring: PageQuery,
      response: {
        200: answer(pageOf(ModeratedEntry), 'With what was reported, the newest first.'),
        ...problems(...refusals, 'invalid-cursor'),
      },
    },
    handler: async (request, reply) =>
      parts.paginate(request, reply, {
        scope: ['administration', 'market'],
        query: request.query,
        read: (page) => store.read.marketOpinions.conspicuous(page),
        keyOf: (id) => id,
        present: (ids) => presentModerated(store.read, ids),
      }),
  })

  app.put('/administration/market/:id', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.operator('administration:write'),
    schema: {
      tags,
      summary: 'Mark an entry as official, or hide it, with which what was reported is done',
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
