import { DAY_MS } from '@muster/protocol/time/units.ts'
import type { ApiToken, IssuedToken, Scope } from '@muster/protocol/wire/accounts/accounts.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredApiToken } from '../store/accounts/api-tokens.ts'
import type { Repositories } from '../store/repositories.ts'
import { hashToken, issueToken } from '../token.ts'
import { wireTime } from '../wire-time.ts'

/** What issuing and revoking tokens needs. */
export type TokenDeps = Pick<Parts, 'clock' | 'random' | 'ids' | 'limits'>

/** The properties of a new API token. */
export interface TokenSpec {
  readonly name: string
  readonly scopes: readonly Scope[]
  readonly expiresInDays: number
}

/**
 * Creates an API token for an account and records the event.
 *
 * @throws {ApiError} too-many
 */
export async function issueApiToken(
  parts: TokenDeps,
  tx: Repositories,
  accountId: string,
  input: TokenSpec,
): Promise<IssuedToken> {
  if (await tx.accounts.isSuspended(accountId)) throw new ApiError('account-suspended')
  if ((await tx.apiTokens.count(accountId)) >= parts.limits.tokensPerAccount) throw new ApiError('too-many')
  const now = parts.clock.now()
  const token = issueToken('mst', parts.random)
  const { name, scopes, expiresInDays } = input
  const stored: StoredApiToken = {
    id: parts.ids('tok'),
    accountId,
    name,
    scopes,
    createdAt: now,
    lastUsedAt: null,
    expiresAt: now + expiresInDays * DAY_MS,
  }
  await tx.apiTokens.insert(stored, hashToken(token))
  await tx.events.append({
    accountId,
    at: now,
    type: 'token-created',
    subject: stored.id,
    actor: accountId,
    data: { name, scopes },
  })
  return { token, info: presentToken(stored, undefined) }
}

/**
 * Revokes a token and records the event.
 *
 * @returns false if the account has no such token
 */
export async function revokeApiToken(
  parts: TokenDeps,
  tx: Repositories,
  accountId: string,
  id: string,
): Promise<boolean> {
  const removed = await tx.apiTokens.remove(accountId, id)
  if (removed === undefined) return false
  await tx.events.append({
    accountId,
    at: parts.clock.now(),
    type: 'token-revoked',
    subject: id,
    actor: accountId,
    data: { name: removed.name },
  })
  return true
}

/** Converts a token to its API representation. */
export function presentToken(token: StoredApiToken, by: AccountPrincipal | undefined): ApiToken {
  return {
    id: token.id,
    name: token.name,
    scopes: [...token.scopes],
    createdAt: wireTime(token.createdAt),
    expiresAt: wireTime(token.expiresAt),
    ...(token.lastUsedAt === null ? {} : { lastUsedAt: wireTime(token.lastUsedAt) }),
    isCurrent: token.id === by?.credential,
  }
}
