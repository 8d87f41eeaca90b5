import { SessionId, SessionInfo } from '@muster/protocol/wire/accounts/accounts.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { Type } from 'typebox'
import { endSession, presentSessionInfo } from '../../accounts/sessions.ts'
import { clearSessionCookie } from '../../http/auth/cookie.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { needsAccount, needsSession, noContent, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'

const tags = ['accounts']

/**
 * Registers the routes for browser sessions. They require a session, so that a stolen API token cannot sign users out.
 */
export function registerSessionRoutes(app: App, parts: Parts): void {
  app.get('/sessions', {
    onRequest: parts.guards.account('account:read'),
    schema: {
      tags,
      operationId: 'listSessions',
      summary: 'List browser sessions',
      ...needsAccount('account:read'),
      querystring: PageQuery,
      response: {
        200: success(pageOf(SessionInfo), 'Newest first.'),
        ...problems('not-signed-in', 'scope-missing', 'invalid-cursor'),
      },
    },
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

  app.delete('/sessions/:id', {
    onRequest: parts.guards.session,
    schema: {
      tags,
      operationId: 'endSession',
      summary: 'End a browser session',
      ...needsSession,
      params: Type.Object({ id: SessionId }),
      response: { 204: noContent, ...problems('not-signed-in', 'scope-missing', 'cross-site', 'not-found') },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      const ended = await parts.store.write((tx) => endSession(parts, tx, by, request.params.id))
      if (ended === undefined) throw notFound()
      if (ended.isCurrent) clearSessionCookie(request, reply)
      return reply.code(204).send(null)
    },
  })
}
