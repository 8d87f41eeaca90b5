import { ACCOUNT_ENDPOINTS } from '@muster/protocol/api/endpoints/accounts.ts'
import { endSession, presentSessionInfo } from '../../accounts/sessions.ts'
import { clearSessionCookie } from '../../http/auth/cookie.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'

/**
 * Registers the routes for browser sessions. They require a session, so that a stolen API token cannot sign users out.
 */
export function registerSessionRoutes(app: App, parts: Parts): void {
  const route = createRouter(app, parts, 'accounts')

  route(ACCOUNT_ENDPOINTS.listSessions, {
    response: 'Newest first.',
    errors: ['invalid-cursor'],
    handler: async (request, reply) => {
      const by = accountOf(request)
      return parts.paginate(request, reply, {
        scope: ['sessions', by.accountId],
        query: request.query,
        read: (page) => parts.store.read.sessions.list(by.accountId, parts.clock.now(), page),
        keyOf: (session) => session.id,
        present: (sessions) => sessions.map((session) => presentSessionInfo(session, by)),
      })
    },
  })

  route(ACCOUNT_ENDPOINTS.endSession, {
    errors: ['not-found'],
    handler: async (request, reply) => {
      const by = accountOf(request)
      const ended = await parts.store.write((tx) => endSession(parts, tx, by, request.params.id))
      if (ended === undefined) throw notFound()
      if (ended.isCurrent) clearSessionCookie(request, reply)
    },
  })
}
