import { PROVIDER_ENDPOINTS } from '@muster/protocol/api/endpoints/providers.ts'
import { ProviderName } from '@muster/protocol/wire/accounts/providers.ts'
import { Type } from 'typebox'
import { requireConfirmed } from '../../accounts/sessions.ts'
import { readBrowserCookie, setBrowserCookie, setSessionCookie } from '../../http/auth/cookie.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { problems, success } from '../../http/route-schemas.ts'
import { createRouter } from '../../http/router.ts'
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

  const route = createRouter(app, parts, 'accounts')

  route(PROVIDER_ENDPOINTS.begin, {
    bodyLimit: 4096,
    response: 'Open the URL in the same browser. Linking an identity or reauthenticating requires a session.',
    errors: ['unknown-provider', 'not-signed-in', 'confirmation-needed', 'provider-unavailable'],
    handler: async (request, reply) => {
      const { purpose } = request.body
      if (purpose !== 'sign-in') await parts.guards.session(request)
      if (purpose === 'link') await requireConfirmed(parts, parts.store.read.sessions, accountOf(request))
      const known = readBrowserCookie(request) ?? ''
      const browserToken = tokenKind(known) === 'msb' ? known : issueToken('msb', parts.random)
      const url = await signIn.begin(request.params.provider, purpose, browserToken)
      if (browserToken !== known) setBrowserCookie(request, reply, browserToken)
      return { url }
    },
  })

  route(PROVIDER_ENDPOINTS.accept, {
    bodyLimit: 16_384,
    response: 'Signed in (the cookie is set), linked or confirmed.',
    errors: [
      'foreign-reply',
      'used-reply',
      'provider-denied',
      'registration-closed',
      'account-suspended',
      'unknown-provider',
      'not-signed-in',
      'identity-taken',
      'other-identity',
      'provider-unavailable',
    ],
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

  route(PROVIDER_ENDPOINTS.identities, {
    response: 'Oldest first.',
    handler: async (request) => listIdentities(parts, accountOf(request)),
  })

  route(PROVIDER_ENDPOINTS.removeIdentity, {
    errors: ['not-found', 'last-identity'],
    handler: async (request) => {
      const { accountId } = accountOf(request)
      await parts.store.write((tx) => removeIdentity(parts, tx, accountId, request.params.id))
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
