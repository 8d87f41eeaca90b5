import { ACCOUNT_ENDPOINTS } from '@muster/protocol/api/endpoints/accounts.ts'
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
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'
import { presentSession, sendNewSession, visitorOf } from './session-reply.ts'

const BODY_LIMIT = 4096

/** Registers the routes for sign-up, sign-in, the current session, password changes and account deletion. */
export function registerAccountRoutes(app: App, parts: Parts): void {
  const checkPassword = createPasswordCheck(parts)
  const signIn = createSignIn(parts, checkPassword, joinGroup)
  const ownAccount = createOwnAccount(parts, checkPassword)

  const route = createRouter(app, parts, 'accounts')

  route(ACCOUNT_ENDPOINTS.signUp, {
    bodyLimit: BODY_LIMIT,
    response: 'Signed in; the cookie is set.',
    errors: ['login-taken', 'registration-closed', 'too-many'],
    handler: async (request, reply) => {
      const started = await signIn.register(request.body, visitorOf(request))
      return sendNewSession(parts, request, reply, started)
    },
  })

  route(ACCOUNT_ENDPOINTS.signIn, {
    bodyLimit: BODY_LIMIT,
    response: 'Signed in; the cookie is set.',
    errors: ['wrong-credentials'],
    handler: async (request, reply) => {
      const started = await signIn.signIn(request.body, visitorOf(request))
      return sendNewSession(parts, request, reply, started)
    },
  })

  route(ACCOUNT_ENDPOINTS.session, {
    response: 'The current session or token.',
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

  route(ACCOUNT_ENDPOINTS.signOut, {
    handler: async (request, reply) => {
      await endCredential(parts, accountOf(request))
      clearSessionCookie(request, reply)
    },
  })

  route(ACCOUNT_ENDPOINTS.changePassword, {
    bodyLimit: BODY_LIMIT,
    errors: ['wrong-password'],
    handler: async (request) => {
      await ownAccount.changePassword(request.body, accountOf(request), visitorOf(request))
    },
  })

  route(ACCOUNT_ENDPOINTS.deleteAccount, {
    bodyLimit: BODY_LIMIT,
    errors: ['wrong-password', 'confirmation-needed', 'cluster-deployed', 'cloud-in-use', 'last-operator'],
    handler: async (request, reply) => {
      await ownAccount.remove(request.body.password, accountOf(request), visitorOf(request))
      clearSessionCookie(request, reply)
    },
  })

  route(ACCOUNT_ENDPOINTS.confirm, {
    bodyLimit: BODY_LIMIT,
    errors: ['wrong-password'],
    handler: async (request) => {
      await ownAccount.confirm(request.body.password, accountOf(request), visitorOf(request))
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
