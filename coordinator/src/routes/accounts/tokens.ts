import { ApiToken, IssuedToken, NewToken, TokenId } from '@muster/protocol/wire/accounts/accounts.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { Type } from 'typebox'
import { issueApiToken, presentToken, revokeApiToken } from '../../accounts/tokens.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { needsAccount, needsSession, noContent, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'

const tags = ['tokens']

/**
 * Registers the routes for API tokens. Creating and revoking require a session, so that a token cannot extend its own
 * scope or lifetime.
 */
export function registerTokenRoutes(app: App, parts: Parts): void {
  const onRequest = parts.guards.session

  app.post('/tokens', {
    bodyLimit: 4096,
    onRequest,
    schema: {
      tags,
      operationId: 'createToken',
      summary: 'Create an API token',
      ...needsSession,
      body: NewToken,
      response: {
        201: success(IssuedToken, 'The token is shown only once.'),
        ...problems('not-signed-in', 'scope-missing', 'cross-site', 'too-many'),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      const issued = await parts.store.write((tx) => issueApiToken(parts, tx, accountId, request.body))
      return reply.code(201).send(issued)
    },
  })

  app.get('/tokens', {
    onRequest: parts.guards.account('account:read'),
    schema: {
      tags,
      operationId: 'listTokens',
      summary: 'List API tokens',
      ...needsAccount('account:read'),
      querystring: PageQuery,
      response: {
        200: success(pageOf(ApiToken), 'Newest first.'),
        ...problems('not-signed-in', 'scope-missing', 'invalid-cursor'),
      },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      const { accountId } = by
      return parts.paginate(request, reply, {
        scope: ['tokens', accountId],
        query: request.query,
        read: (page) => parts.store.read.apiTokens.list(accountId, page),
        keyOf: (token) => token.id,
        present: (tokens) => tokens.map((token) => presentToken(token, by)),
      })
    },
  })

  app.delete('/tokens/:id', {
    onRequest,
    schema: {
      tags,
      operationId: 'revokeToken',
      summary: 'Revoke an API token',
      ...needsSession,
      params: Type.Object({ id: TokenId }),
      response: { 204: noContent, ...problems('not-signed-in', 'scope-missing', 'cross-site', 'not-found') },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      const done = await parts.store.write((tx) => revokeApiToken(parts, tx, accountId, request.params.id))
      if (!done) throw notFound()
      return reply.code(204).send(null)
    },
  })
}
