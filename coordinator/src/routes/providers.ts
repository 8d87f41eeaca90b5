import {
  AcceptedReply,
  IdentityId,
  IdentityList,
  NewProviderReply,
  NewProviderRequest,
  ProviderName,
  ProviderRequest,
} from '@muster/protocol/wire/providers.ts'
import { Type } from 'typebox'
import { requireConfirmed } from '../accounts/sessions.ts'
import { readBrowserCookie, setBrowserCookie, setSessionCookie } from '../http/cookie.ts'
import { accountOf } from '../http/guard.ts'
import { answer, needsAccount, needsSession, noContent, problems } from '../http/replies.ts'
import { refuseCrossSite } from '../http/same-origin.ts'
import type { App, Parts } from '../parts.ts'
import { listIdentities, removeIdentity } from '../providers/identities.ts'
import { createProviderSignIn, type ProviderSignIn } from '../providers/sign-in.ts'
import { signOutByProvider } from '../providers/sign-out.ts'
import { issueToken, tokenKind } from '../token.ts'
import { presentSession, visitorOf } from './session-reply.ts'

const tags = ['accounts']
const params = Type.Object({ provider: ProviderName })

/** Signing in with an identity provider, and the people at providers who may sign in to an account. */
export function registerProviderRoutes(app: App, parts: Parts): void {
  const signIn = createProviderSignIn(parts)
  registerRequests(app, parts, signIn)
  registerReplies(app, parts, signIn)
  registerIdentities(app, parts)
  void app.register((scope, _options, done) => {
    registerLogouts(scope, parts)
    done()
  })
}

function registerRequests(app: App, parts: Parts, signIn: ProviderSignIn): void {
  app.post('/providers/:provider/requests', {
    bodyLimit: 4096,
    onRequest: async (request) => refuseCrossSite(request),
    schema: {
      tags,
      summary: 'Begin to sign in with an identity provider',
      params,
      body: NewProviderRequest,
      response: {
        201: answer(ProviderRequest, 'Go there with the same browser. Other purposes than signing in need a session.'),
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
}

function registerReplies(app: App, parts: Parts, signIn: ProviderSignIn): void {
  app.post('/providers/:provider/replies', {
    bodyLimit: 16_384,
    onRequest: async (request) => refuseCrossSite(request),
    schema: {
      tags,
      summary: 'Sign in with the reply of an identity provider',
      params,
      body: NewProviderReply,
      response: {
        200: answer(AcceptedReply, 'Signed in, with the cookie set; or linked, or confirmed.'),
        ...problems(
          ...(['cross-site', 'foreign-reply', 'used-reply', 'provider-denied', 'registration-closed'] as const),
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
}

/** In a scope of its own: nothing else takes forms, which other sites can send with the cookies of a person. */
function registerLogouts(app: App, parts: Parts): void {
  app.addContentTypeParser('application/x-www-form-urlencoded', { parseAs: 'string' }, (_request, text, done) => {
    done(null, Object.fromEntries(new URLSearchParams(String(text))))
  })
  app.post('/providers/:provider/logout', {
    bodyLimit: 16_384,
    schema: {
      tags,
      summary: 'Take the word of an identity provider that somebody has signed out there',
      description: 'For providers, as “back-channel logout” of OpenID Connect. All sessions of the person end.',
      consumes: ['application/x-www-form-urlencoded'],
      params,
      body: Type.Object({ logout_token: Type.String({ maxLength: 12_000 }) }),
      response: {
        200: answer(Type.Object({}), 'The person is signed out here, too.'),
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

function registerIdentities(app: App, parts: Parts): void {
  app.get('/identities', {
    onRequest: parts.guards.account('account:read'),
    schema: {
      tags,
      summary: 'List the ways to sign in to the account',
      ...needsAccount('account:read'),
      response: { 200: answer(IdentityList, 'Oldest first.'), ...problems('not-signed-in', 'scope-missing') },
    },
    handler: async (request) => listIdentities(parts, accountOf(request)),
  })

  app.delete('/identities/:id', {
    onRequest: parts.guards.session,
    schema: {
      tags,
      summary: 'No longer let somebody at an identity provider sign in to the account',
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
}
