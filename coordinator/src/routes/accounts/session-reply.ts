import type { Session } from '@muster/protocol/wire/accounts/accounts.ts'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Visitor } from '../../accounts/known-locations.ts'
import type { StartedSession } from '../../accounts/sessions.ts'
import { readBrowserCookie, setSessionCookie } from '../../http/auth/cookie.ts'
import type { AccountPrincipal } from '../../http/auth/principal.ts'
import type { Parts } from '../../parts.ts'
import { storageOf } from '../../storage-quota.ts'
import { wireTime } from '../../wire-time.ts'

/** Where a sign-in comes from. */
export function visitorOf(request: FastifyRequest): Visitor {
  const browserToken = readBrowserCookie(request)
  return { address: request.ip, userAgent: request.headers['user-agent'], browserToken }
}

/** Converts the caller's session or token to its API representation. */
export async function presentSession(parts: Parts, principal: AccountPrincipal): Promise<Session> {
  const { accountId, login, accountCreatedAt, isOperator, scopes, expiresAt } = principal
  return {
    account: { id: accountId, login, createdAt: wireTime(accountCreatedAt) },
    isOperator,
    storage: await storageOf(parts, parts.store.read, accountId),
    scopes: [...scopes],
    expiresAt: wireTime(expiresAt),
  }
}

/** Sets the session cookie after a successful sign-in, and returns the response. */
export async function sendNewSession(
  parts: Parts,
  request: FastifyRequest,
  reply: FastifyReply,
  { token, principal }: StartedSession,
): Promise<Session> {
  setSessionCookie(request, reply, token)
  return await presentSession(parts, principal)
}
