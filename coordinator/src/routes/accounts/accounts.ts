import {
  AccountDeletion,
  Confirmation,
  NewAccount,
  PasswordChange,
  Session,
} from '@muster/protocol/wire/accounts/accounts.ts'
import { Type } from 'typebox'
import { browserTokenFor } from '../../accounts/known-locations.ts'
import { createOwnAccount } from '../../accounts/own-account.ts'
import { createPasswordCheck } from '../../accounts/password-check.ts'
import { noteSessionEnd } from '../../accounts/sessions.ts'
import { createSignIn } from '../../accounts/sign-in.ts'
import { revokeApiToken } from '../../accounts/tokens.ts'
import { joinGroup } from '../../groups/groups.ts'
import { clearSessionCookie, readSessionCookie, setBrowserCookie } from '../../http/auth/cookie.ts'
import { accountOf } from '../../http/auth/guard.ts'
import type { AccountPrincipal } from '../../http/auth/principal.ts'
import { refuseCrossSite } from '../../http/auth/same-origin.ts'
import { needsAccount, needsSession, noContent, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import { presentSession, sendNewSession, visitorOf } from './session-reply.ts'

const BODY_LIMIT = 4096
const tags = ['accounts']

/** Registers the routes for sign-up, sign-in, the current session, password changes and account deletion. */
export function registerAccountRoutes(app: App, parts: Parts): void {
  const checkPassword = createPasswordCheck(parts)
  const fromOwnPages = async (request: Parameters<typeof refuseCrossSite>[0]) => refuseCrossSite(request)
  const needed = ['not-signed-in', 'scope-missing', 'wrong-password', 'cross-site'] as const
  const signIn = createSignIn(parts, checkPassword, joinGroup)
  const ownAccount = createOwnAccount(parts, checkPassword)

  app.post('/accounts', {
    bodyLimit: BODY_LIMIT,
    onRequest: fromOwnPages,
    schema: {
      tags,
      operationId: 'createAccount',
      summary: 'Create an account and sign in',
      body: NewAccount,
      response: {
        201: success(Session, 'Signed in; the cookie is set.'),
        ...problems('login-taken', 'registration-closed', 'too-many', 'cross-site'),
      },
    },
    handler: async (request, reply) => {
      const started = await signIn.register(request.body, visitorOf(request))
      return sendNewSession(parts, request, reply, started)
    },
  })

  app.post('/sessions', {
    bodyLimit: BODY_LIMIT,
    onRequest: fromOwnPages,
    schema: {
      tags,
      operationId: 'signIn',
      summary: 'Sign in',
      body: Type.Object({ login: Type.String({ maxLength: 200 }), password: Type.String({ maxLength: 200 }) }),
      response: {
        201: success(Session, 'Signed in; the cookie is set.'),
        ...problems('wrong-credentials', 'cross-site'),
      },
    },
    handler: async (request, reply) => {
      const started = await signIn.signIn(request.body, visitorOf(request))
      return sendNewSession(parts, request, reply, started)
    },
  })

  app.get('/session', {
    onRequest: parts.guards.anyAccount,
    schema: {
      tags,
      operationId: 'getCurrentSession',
      summary: 'Get the current session',
      ...needsAccount(),
      response: { 200: success(Session, 'The current session or token.'), ...problems('not-signed-in') },
    },
    handler: async (request, reply) => {
      const principal = accountOf(request)
      if (principal.kind === 'session') {
        const visitor = visitorOf(request)
        const browserToken = browserTokenFor(readSessionCookie(request) ?? '', visitor)
        if (browserToken !== visitor.browserToken) setBrowserCookie(request, reply, browserToken)
      }
      return presentSession(parts, principal)
    },
  })

  app.delete('/session', {
    onRequest: parts.guards.anyAccount,
    schema: {
      tags,
      operationId: 'signOut',
      summary: 'Sign out, or revoke the current token',
      ...needsAccount(),
      response: { 204: noContent, ...problems('not-signed-in', 'cross-site') },
    },
    handler: async (request, reply) => {
      await endCredential(parts, accountOf(request))
      clearSessionCookie(request, reply)
      return reply.code(204).send(null)
    },
  })

  app.put('/account/password', {
    bodyLimit: BODY_LIMIT,
    onRequest: parts.guards.session,
    schema: {
      tags,
      operationId: 'changePassword',
      summary: 'Change the password and end all other sessions',
      ...needsSession,
      body: PasswordChange,
      response: { 204: noContent, ...problems(...needed) },
    },
    handler: async (request, reply) => {
      await ownAccount.changePassword(request.body, accountOf(request), visitorOf(request))
      return reply.code(204).send(null)
    },
  })

  app.delete('/account', {
    bodyLimit: BODY_LIMIT,
    onRequest: parts.guards.session,
    schema: {
      tags,
      operationId: 'deleteOwnAccount',
      summary: 'Delete the account with its sessions, tokens, contexts and machines',
      ...needsSession,
      body: AccountDeletion,
      response: {
        204: noContent,
        ...problems(...needed, 'confirmation-needed', 'cluster-deployed', 'cloud-in-use', 'last-operator'),
      },
    },
    handler: async (request, reply) => {
      await ownAccount.remove(request.body.password, accountOf(request), visitorOf(request))
      clearSessionCookie(request, reply)
      return reply.code(204).send(null)
    },
  })

  app.put('/session/confirmation', {
    bodyLimit: BODY_LIMIT,
    onRequest: parts.guards.session,
    schema: {
      tags,
      operationId: 'confirmSession',
      summary: 'Reauthenticate the current session',
      ...needsSession,
      body: Confirmation,
      response: { 204: noContent, ...problems(...needed) },
    },
    handler: async (request, reply) => {
      await ownAccount.confirm(request.body.password, accountOf(request), visitorOf(request))
      return reply.code(204).send(null)
    },
  })
}

async function endCredential(parts: Parts, principal: AccountPrincipal): Promise<void> {
  const { accountId, credential } = principal
  await parts.store.write(async (tx) => {
    if (principal.kind === 'token') {
      await revokeApiToken(parts, tx, accountId, credential)
      return
    }
    const id = await tx.sessions.remove(credential)
    if (id !== undefined) await noteSessionEnd(parts, tx, accountId, id)
  })
}
