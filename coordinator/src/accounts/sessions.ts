import { ALL_SCOPES, type SessionInfo } from '@muster/protocol/wire/accounts.ts'
import { ApiError } from '../http/api-error.ts'
import { SESSION_IDLE_MS } from '../http/guard.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import type { Parts } from '../parts.ts'
import type { StoredAccount } from '../store/accounts.ts'
import type { Repositories } from '../store/repositories.ts'
import type { SessionStore, StoredSession } from '../store/sessions.ts'
import { hashToken, issueToken } from '../token.ts'
import { wireTime } from '../wire-time.ts'
import { browserTokenFor, listPlaces, placesOf, type Visitor } from './familiar-places.ts'
import { describeUserAgent } from './user-agent.ts'

/** A session that has just begun; `token` goes into the cookie and nowhere else. */
export interface StartedSession {
  readonly token: string
  readonly principal: AccountPrincipal
}

/** Begins a session of an account whose owner was recognized, with its event. */
export async function startSession(
  parts: Parts,
  tx: Repositories,
  account: StoredAccount,
  from: Visitor,
): Promise<StartedSession> {
  const now = parts.clock.now()
  const token = issueToken('mss', parts.random)
  const session = {
    id: parts.ids('ses'),
    tokenHash: hashToken(token),
    accountId: account.id,
    userAgent: describeUserAgent(from.userAgent),
    createdAt: now,
    lastUsedAt: now,
    expiresAt: now + SESSION_IDLE_MS,
  }
  await tx.sessions.insert(session)
  // Programs keep no cookie: each sign-in would be another browser, and push out those that the owner has.
  const isBrowser = from.userAgent?.startsWith('Mozilla/') === true
  const visitor = isBrowser ? { ...from, browserToken: browserTokenFor(token, from) } : from
  await tx.familiar.note(account.id, listPlaces(placesOf(visitor)), now)
  await tx.events.append({
    accountId: account.id,
    at: now,
    type: 'session-started',
    subject: session.id,
    actor: account.id,
  })
  return {
    token,
    principal: {
      kind: 'session',
      accountId: account.id,
      login: account.login,
      accountCreatedAt: account.createdAt,
      isOperator: (await tx.operators.all()).some(({ accountId }) => accountId === account.id),
      askedAt: now,
      scopes: ALL_SCOPES,
      expiresAt: session.expiresAt,
      credential: session.tokenHash,
    },
  }
}

/** How long a session counts as confirmed. */
const CONFIRMED_MS = 10 * 60_000

/** Writes down that a session was ended by its owner. */
export async function noteSessionEnd(parts: Parts, tx: Repositories, accountId: string, id: string): Promise<void> {
  const at = parts.clock.now()
  await tx.events.append({ accountId, at, type: 'session-ended', subject: id, actor: accountId })
}

/**
 * Ends one session of an account, with its event.
 *
 * @returns whether it was the one that asks; undefined when the account has no such session
 */
export async function endSession(
  parts: Parts,
  tx: Repositories,
  { accountId, credential }: AccountPrincipal,
  id: string,
): Promise<{ readonly isCurrent: boolean } | undefined> {
  const removed = await tx.sessions.removeById(accountId, id, parts.clock.now())
  if (removed === undefined) return undefined
  await noteSessionEnd(parts, tx, accountId, id)
  return { isCurrent: removed.tokenHash === credential }
}

/** Whether the owner of a session has lately shown that it is still her. */
export function isConfirmed(
  { clock }: Pick<Parts, 'clock'>,
  sessions: SessionStore,
  { credential }: AccountPrincipal,
): Promise<boolean> {
  return sessions.isConfirmed(credential, clock.now() - CONFIRMED_MS)
}

/**
 * Call it before anything that a stranger at an open browser must not do.
 *
 * @throws {ApiError} confirmation-needed
 */
export async function requireConfirmed(...args: Parameters<typeof isConfirmed>): Promise<void> {
  if (!(await isConfirmed(...args))) throw new ApiError('confirmation-needed')
}

/** A session as listed to the one who asks. */
export function presentSessionInfo(session: StoredSession, by: AccountPrincipal): SessionInfo {
  return {
    id: session.id,
    createdAt: wireTime(session.createdAt),
    lastUsedAt: wireTime(session.lastUsedAt),
    expiresAt: wireTime(session.expiresAt),
    userAgent: session.userAgent,
    isCurrent: session.tokenHash === by.credential,
  }
}
