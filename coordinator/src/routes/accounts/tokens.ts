import { ACCOUNT_ENDPOINTS } from '@muster/protocol/api/endpoints/accounts.ts'
import { issueApiToken, presentToken, revokeApiToken } from '../../accounts/tokens.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'

/**
 * Registers the routes for API tokens. Creating and revoking require a session, so that a token cannot extend its own
 * scope or lifetime.
 */
export function registerTokenRoutes(app: App, parts: Parts): void {
  const route = createRouter(app, parts, 'tokens')

  route(ACCOUNT_ENDPOINTS.createToken, {
    bodyLimit: 4096,
    response: 'The token is shown only once.',
    errors: ['too-many'],
    handler: async (request) => {
      const { accountId } = accountOf(request)
      const issued = await parts.store.write((tx) => issueApiToken(parts, tx, accountId, request.body))
      return issued
    },
  })

  route(ACCOUNT_ENDPOINTS.listTokens, {
    response: 'Newest first.',
    errors: ['invalid-cursor'],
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

  route(ACCOUNT_ENDPOINTS.revokeToken, {
    errors: ['not-found'],
    handler: async (request) => {
      const { accountId } = accountOf(request)
      const done = await parts.store.write((tx) => revokeApiToken(parts, tx, accountId, request.params.id))
      if (!done) throw notFound()
    },
  })
}
