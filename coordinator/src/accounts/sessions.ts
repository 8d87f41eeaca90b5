import { ALL_SCOPES, type SessionInfo } from '@muster/protocol/wire/accounts/accounts.ts'
import { SESSION_IDLE_MS } from '../http/auth/guard.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredAccount } from '../store/accounts/accounts.ts'
import type { StoredSession } from '../store/accounts/sessions.ts'
import type { Repositories } from '../store/repositories.ts'
import { hashToken, issueToken } from '../token.ts'
import { wireTime } from '../wire-time.ts'
import { browserTokenFor, listLocations, locationsOf, type Visitor } from './known-locations.ts'
import { revokeApiToken } from './tokens.ts'
import { describeUserAgent } from './user-agent.ts'

/** A new session. `token` goes into the cookie and nowhere else. */
export interface StartedSession {
  readonly token: string
  readonly principal: AccountPrincipal
}

/** Starts a session for an authenticated account and records the event. @throws {ApiError} account-suspended */
export async function startSession(
  parts: Parts,
  tx: Repositories,
  account: StoredAccount,
  from: Visitor,
): Promise<StartedSession> {
  if (await tx.accounts.isSuspended(account.id)) throw new ApiError('account-suspended')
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
  // Programs keep no cookies, so each of their sign-ins would count as a new browser and evict the user's real ones.
  const isBrowser = from.userAgent?.startsWith('Mozilla/') === true
  const visitor = isBrowser ? { ...from, browserToken: browserTokenFor(token, from) } : from
  await tx.knownLocations.note(account.id, listLocations(locationsOf(visitor)), now)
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
      requestedAt: now,
      scopes: ALL_SCOPES,
      expiresAt: session.expiresAt,
      credential: session.tokenHash,
    },
  }
}

/** How long a reauthentication stays valid. */
const CONFIRMED_MS = 10 * 60_000

/** Records the event for a session that its user ended. */
export async function noteSessionEnd(parts: Parts, tx: Repositories, accountId: string, id: string): Promise<void> {
  const at = parts.clock.now()
  await tx.events.append({ accountId, at, type: 'session-ended', subject: id, actor: accountId })
}

/**
 * Ends one session of an account and records the event.
 *
 * @returns whether it was the caller's current session; undefined if the account has no such session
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

/**
 * Ends all sessions, tokens and approved sign-ins of an account, except the one that makes this request. Nothing proves
 * which of them a removed device has.
 */
export async function signOutOthers(parts: Parts, tx: Repositories, by: AccountPrincipal): Promise<void> {
  const { accountId, credential } = by
  await tx.sessions.removeOthers(accountId, credential)
  await tx.devices.removeApprovedBy(accountId)
  for (const { id } of await tx.apiTokens.list(accountId, { limit: await tx.apiTokens.count(accountId) })) {
    if (id !== credential) await revokeApiToken(parts, tx, accountId, id)
  }
}

/** Whether the session has reauthenticated recently. */
export function isConfirmed(
  { clock }: Pick<Parts, 'clock'>,
  sessions: Repositories['sessions'],
  { credential }: AccountPrincipal,
): Promise<boolean> {
  return sessions.isConfirmed(credential, clock.now() - CONFIRMED_MS)
}

/**
 * Requires a recent reauthentication. Call it before any action that someone at an unattended browser must not perform.
 *
 * @throws {ApiError} confirmation-needed
 */
export async function requireConfirmed(...args: Parameters<typeof isConfirmed>): Promise<void> {
  if (!(await isConfirmed(...args))) throw new ApiError('confirmation-needed')
}

/** Converts a session to its API representation. */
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
