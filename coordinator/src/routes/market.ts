import { Login } from '@muster/protocol/wire/accounts.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { EntryId } from '@muster/protocol/wire/entry-notices.ts'
import {
  ContextNotice,
  MarketEntry,
  MarketEntryDetails,
  MIN_COUNTED_USERS,
  NoticeRequest,
  Tag,
} from '@muster/protocol/wire/market.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { Type } from 'typebox'
import type { Asker } from '../access.ts'
import { notFound } from '../http/api-error.ts'
import { accountOf } from '../http/guard.ts'
import { NO_NUL } from '../http/json-body.ts'
import { answer, needsAccount, problems } from '../http/replies.ts'
import { readContextNotices } from '../market/context-notices.ts'
import { presentEntries } from '../market/present.ts'
import { wantedTerms } from '../market/words.ts'
import type { App, Parts } from '../parts.ts'
import { isListed, placeOf } from '../store/market.ts'
import type { Repositories } from '../store/repositories.ts'

const tags = ['market']
const ById = Type.Object({ id: EntryId })
const account = ['not-signed-in', 'scope-missing', 'cross-site'] as const
const ListQuery = Type.Object({
  ...PageQuery.properties,
  query: Type.Optional(
    Type.String({ description: 'Words, or beginnings of words, of name, summary, tags or the owner’s name' }),
  ),
  tag: Type.Optional(Tag),
  owner: Type.Optional(Login),
  name: Type.Optional(Type.String({ maxLength: 100, pattern: NO_NUL, description: 'Exactly this name' })),
})

/** What people publish for everybody. */
export function registerMarketRoutes(app: App, parts: Parts): void {
  registerReading(app, parts)
  registerNotices(app, parts)
}

function registerReading(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('contexts:read')
  const { read } = parts.store

  app.get('/market', {
    onRequest,
    schema: {
      tags,
      summary: 'Search the market',
      ...needsAccount('contexts:read'),
      querystring: ListQuery,
      response: {
        200: answer(pageOf(MarketEntry), 'The best matches first; without a search, what was published last.'),
        ...problems(...account, 'invalid-cursor'),
      },
    },
    handler: async (request, reply) => {
      const { query = '', tag, owner, name } = request.query
      const wanted = wantedTerms(query, tag)
      const scope = ['market', query, tag ?? '', owner ?? '', name ?? '']
      const filter = { ...withoutUndefined({ owner, name }) }
      if (wanted.length === 0 && query.trim() === '') {
        return parts.paginate(request, reply, {
          scope,
          query: request.query,
          read: (page) => read.market.list(filter, page),
          keyOf: placeOf,
          present: (entries) => presentEntries(read, entries),
        })
      }
      return parts.paginate(request, reply, {
        scope,
        query: request.query,
        // Signs alone are in no text.
        read: async (page) => (wanted.length === 0 ? [] : read.marketTerms.search(wanted, page, filter)),
        keyOf: ({ score, id }) => `${score}/${id}`,
        present: async (matches) => presentEntries(read, await read.market.byIds(matches.map(({ id }) => id))),
      })
    },
  })

  app.get('/market/:id', {
    onRequest,
    schema: {
      tags,
      summary: 'One entry of the market',
      ...needsAccount('contexts:read'),
      params: ById,
      response: {
        200: answer(MarketEntryDetails, 'Its versions are at /contexts/{id}/versions, or at /clusters/{id}/versions.'),
        ...problems(...account, 'not-found'),
      },
    },
    handler: (request) => entryDetails(read, accountOf(request), request.params.id),
  })
}

function registerNotices(app: App, { guards, store }: Parts): void {
  app.post('/market/notices', {
    bodyLimit: 50_000,
    onRequest: guards.account('contexts:read'),
    schema: {
      tags,
      summary: 'Ask what there is to say about contexts that a definition names',
      ...needsAccount('contexts:read'),
      body: NoticeRequest,
      response: {
        200: answer(pageOf(ContextNotice), 'Those that are deprecated, or of which the version was withdrawn.'),
        ...problems(...account),
      },
    },
    handler: async (request) => ({
      items: [...(await readContextNotices(store.read, accountOf(request), request.body.contexts))],
    }),
  })
}

/** @throws {ApiError} not-found - also when all versions were withdrawn */
export async function entryDetails(read: Repositories, { accountId }: Asker, id: string): Promise<MarketEntryDetails> {
  const entry = await read.market.find(id)
  const [presented] = entry === undefined || !isListed(entry) ? [] : await presentEntries(read, [entry])
  if (presented === undefined) throw notFound()
  const isStarred = await read.marketOpinions.hasStarred(id, accountId)
  const usage = await read.marketUsage.of(id)
  const description = await read.market.description(id)
  const published = (await read.market.versions(id)).filter(({ isWithdrawn }) => !isWithdrawn)
  const versions = published.map(({ version }) => version)
  return { ...presented, versions, description, isStarred, ...(usage.people < MIN_COUNTED_USERS ? {} : { usage }) }
}
