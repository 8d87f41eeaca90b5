import {
  AcceptedReply,
  IdentityId,
  IdentityList,
  NewProviderReply,
  NewProviderRequest,
  ProviderName,
  ProviderRequest,
} from '@muster/protocol/wire/accounts/providers.ts'
import { Type } from 'typebox'
import { requireConfirmed } from '../../accounts/sessions.ts'
import { readBrowserCookie, setBrowserCookie, setSessionCookie } from '../../http/auth/cookie.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { refuseCrossSite } from '../../http/auth/same-origin.ts'
import { needsAccount, needsSession, noContent, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import { listIdentities, removeIdentity } from '../../providers/identities.ts'
import { createProviderSignIn } from '../../providers/sign-in.ts'
import { signOutByProvider } from '../../providers/sign-out.ts'
import { issueToken, tokenKind } from '../../token.ts'
import { presentSession, visitorOf } from './session-reply.ts'

const tags = ['accounts']
const params = Type.Object({ provider: ProviderName })

/** Registers the routes for single sign-on and linked identities. */
export function registerProviderRoutes(app: App, parts: Parts): void {
  const signIn = createProviderSignIn(parts)

  app.post('/providers/:provider/requests', {
    bodyLimit: 4096,
    onRequest: async (request) => refuseCrossSite(request),
    schema: {
      tags,
      operationId: 'startProviderSignIn',
      summary: 'Start a sign-in with an identity provider',
      params,
      body: NewProviderRequest,
      response: {
        201: success(
          ProviderRequest,
          'Open the URL in the same browser. Linking an identity or reauthenticating requires a session.',
        ),
        ...problems('cross-site', 'unknown-provider', 'not-signed-in', 'confirmation-needed', 'provider-unavailable'),
      },
    },
    handler: async (request, reply) => {
      const { purpose } = request.body
      if (purpose !== 'sign-in') await parts.guards.session(request)
      if (purpose === 'link') await requireConfirmed(parts, parts.store.read.sessions, accountOf(request))
      const known = readBrowserCookie(request) ?? ''
      const browserToken = tokenKind(known) === 'msb' ? known : issueToken('msb', parts.random)
      const url = await signIn.begin(request.params.provider, purpose, browserToken)
      if (browserToken !== known) setBrowserCookie(request, reply, browserToken)
      return reply.code(201).send({ url })
    },
  })

  app.post('/providers/:provider/replies', {
    bodyLimit: 16_384,
    onRequest: async (request) => refuseCrossSite(request),
    schema: {
      tags,
      operationId: 'completeProviderSignIn',
      summary: 'Complete a sign-in with the identity provider’s response',
      params,
      body: NewProviderReply,
      response: {
        200: success(AcceptedReply, 'Signed in (the cookie is set), linked or confirmed.'),
        ...problems(
          ...([
            'cross-site',
            'foreign-reply',
            'used-reply',
            'provider-denied',
            'registration-closed',
            'account-suspended',
          ] as const),
          ...([
            'unknown-provider',
            'not-signed-in',
            'identity-taken',
            'other-identity',
            'provider-unavailable',
          ] as const),
        ),
      },
    },
    handler: async (request, reply) => {
      const { provider } = request.params
      const accepted = await signIn.accept(provider, request.body.query, visitorOf(request), async () => {
        await parts.guards.session(request)
        return accountOf(request)
      })
      if (accepted.token !== undefined) setSessionCookie(request, reply, accepted.token)
      return {
        purpose: accepted.purpose,
        session: await presentSession(parts, accepted.principal),
        ...(accepted.takenLogin === undefined ? {} : { takenLogin: accepted.takenLogin }),
      }
    },
  })

  app.get('/identities', {
    onRequest: parts.guards.account('account:read'),
    schema: {
      tags,
      operationId: 'listIdentities',
      summary: 'List the account’s sign-in methods',
      ...needsAccount('account:read'),
      response: { 200: success(IdentityList, 'Oldest first.'), ...problems('not-signed-in', 'scope-missing') },
    },
    handler: async (request) => listIdentities(parts, accountOf(request)),
  })

  app.delete('/identities/:id', {
    onRequest: parts.guards.session,
    schema: {
      tags,
      operationId: 'unlinkIdentity',
      summary: 'Unlink an identity from the account',
      ...needsSession,
      params: Type.Object({ id: IdentityId }),
      response: {
        204: noContent,
        ...problems('not-signed-in', 'scope-missing', 'cross-site', 'not-found', 'last-identity'),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      await parts.store.write((tx) => removeIdentity(parts, tx, accountId, request.params.id))
      return reply.code(204).send(null)
    },
  })
  void app.register((scope, _options, done) => {
    registerLogouts(scope, parts)
    done()
  })
}

/**
 * Registers back-channel logout in its own scope. No other route accepts forms, which other sites could submit with a
 * user's cookies.
 */
function registerLogouts(app: App, parts: Parts): void {
  app.addContentTypeParser('application/x-www-form-urlencoded', { parseAs: 'string' }, (_request, text, done) => {
    done(null, Object.fromEntries(new URLSearchParams(String(text))))
  })
  app.post('/providers/:provider/logout', {
    bodyLimit: 16_384,
    schema: {
      tags,
      operationId: 'receiveProviderLogout',
      summary: 'Receive a logout notification from an identity provider',
      description: 'OpenID Connect back-channel logout, called by providers. Ends all of the user’s sessions.',
      consumes: ['application/x-www-form-urlencoded'],
      params,
      body: Type.Object({ logout_token: Type.String({ maxLength: 12_000 }) }),
      response: {
        200: success(Type.Object({}), 'The user is signed out.'),
        ...problems('foreign-logout', 'unknown-provider', 'provider-unavailable'),
      },
    },
    handler: async (request, reply) => {
      await signOutByProvider(parts, request.params.provider, request.body.logout_token, request.ip)
      reply.header('cache-control', 'no-store')
      return {}
    },
  })
}
