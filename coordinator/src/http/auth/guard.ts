import { ALL_SCOPES, type Scope } from '@muster/protocol/wire/accounts/accounts.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { FastifyRequest } from 'fastify'
import type { Limits } from '../../limits.ts'
import type { Store } from '../../store/store.ts'
import { hashToken, type TokenKind, tokenKind } from '../../token.ts'
import { ApiError } from '../errors/api-error.ts'
import { readSessionCookie, SESSION_MAX_MS } from './cookie.ts'
import { createReaderGuard } from './market-reader.ts'
import type { AccountPrincipal } from './principal.ts'
import { requireSameOrigin } from './same-origin.ts'

/** Idle timeout of a session. */
export const SESSION_IDLE_MS = 12 * 60 * 60 * 1000
/** Minimum interval between writes of a credential's last-used time. */
const TOUCH_INTERVAL_MS = 60_000

/** Authenticates a request before its body is read; throws if it is not allowed. */
export type Guard = (request: FastifyRequest) => Promise<void>

/** The authentication guards. Each sets `request.principal`. */
export interface Guards {
  /** A user with a session, or with a token that has this scope. */
  account(scope: Scope, ...alternatives: readonly Scope[]): Guard
  /** An operator with a session, or with a token that has this scope. */
  operator(scope: Scope): Guard
  /** A user with a session or any token. */
  anyAccount: Guard
  /**
   * A user with a session; tokens are rejected. Use it for actions that could extend a stolen token or take over the
   * account.
   */
  session: Guard
  /** An operator with a session. */
  operatorSession: Guard
  /** Whether the request's credential is still valid. Long-running responses check this. */
  isStillSignedIn(principal: AccountPrincipal): Promise<boolean>
  machine: Guard
  /** A machine with its token, or an anonymous client. */
  machineIfAny: Guard
  /** The agent of a cloud. */
  cloudAgent: Guard
  /** The bearer of an enrollment token. */
  enrollment: Guard
  /** The agent of the pairing in the path. */
  agent: Guard
  /** The agent of the pairing in the path, or a user who can claim machines. */
  mailboxParty: Guard
  /** A user who can read contexts, or anybody if the market is public. */
  marketReader: Guard
}

/** The guards' dependencies. */
export interface GuardDeps {
  readonly store: Store
  readonly clock: Clock
  readonly limits: Pick<Limits, 'tokenProofMs' | 'marketReadsPerHost'>
  readonly isMarketPublic: boolean
}

/** Creates the guards. */
export function createGuards(deps: GuardDeps): Guards {
  const signedIn = (request: FastifyRequest) => findAccount(request, deps)

  async function agent(request: FastifyRequest, token: string | undefined): Promise<void> {
    const pairing = token === undefined ? undefined : await deps.store.read.pairings.byAgentToken(hashToken(token))
    if (pairing === undefined) throw new ApiError('not-signed-in')
    if (pairing.id !== pathId(request)) throw new ApiError('not-found')
    request.principal = { kind: 'agent', pairing }
  }

  async function machine(request: FastifyRequest): Promise<void> {
    const token = bearerOf(request, 'msm')
    const found = token === undefined ? undefined : await deps.store.read.machines.byToken(hashToken(token))
    if (found === undefined) throw new ApiError('not-signed-in')
    request.principal = { kind: 'machine', machine: found }
  }

  const account =
    (scope: Scope, ...alternatives: readonly Scope[]) =>
    async (request: FastifyRequest) => {
      const principal = await signedIn(request)
      const scopes = [scope, ...alternatives]
      if (!scopes.some((one) => principal.scopes.includes(one))) {
        throw new ApiError('scope-missing', `This requires the scope ${scopes.join(' or ')}.`)
      }
      request.principal = principal
    }

  async function session(request: FastifyRequest): Promise<void> {
    const principal = await signedIn(request)
    if (principal.kind !== 'session') throw new ApiError('session-needed')
    request.principal = principal
  }

  const operator = (guard: Guard) => async (request: FastifyRequest) => {
    await guard(request)
    if (!accountOf(request).isOperator) throw new ApiError('not-operator')
  }

  return {
    account,
    operator: (scope) => operator(account(scope)),
    async anyAccount(request) {
      request.principal = await signedIn(request)
    },
    session,
    marketReader: createReaderGuard(account('contexts:read'), deps),
    operatorSession: operator(session),
    async isStillSignedIn({ kind, credential }) {
      const now = deps.clock.now()
      if (kind === 'token') return deps.store.read.apiTokens.isLive(credential, now, now - deps.limits.tokenProofMs)
      return (await deps.store.read.sessions.find(credential, now)) !== undefined
    },
    machine,
    async machineIfAny(request) {
      if (request.headers.authorization !== undefined) await machine(request)
    },
    async cloudAgent(request) {
      const token = bearerOf(request, 'msc')
      const cloud = token === undefined ? undefined : await deps.store.read.clouds.byToken(hashToken(token))
      if (cloud === undefined) throw new ApiError('not-signed-in')
      request.principal = { kind: 'cloud', cloud }
    },
    async enrollment(request) {
      const token = bearerOf(request, 'mse')
      const find = (right: string) => deps.store.read.clouds.byEnrollment(hashToken(right), deps.clock.now())
      const cloud = token === undefined ? undefined : await find(token)
      if (cloud === undefined) throw new ApiError('not-signed-in')
      if (await deps.store.read.accounts.isSuspended(cloud.ownerId)) throw new ApiError('account-suspended')
      request.principal = { kind: 'enrollment', cloud }
    },
    agent: (request) => agent(request, bearerOf(request, 'msa')),
    async mailboxParty(request) {
      const token = bearerOf(request, 'msa')
      if (token === undefined) await account('pairings:claim')(request)
      else await agent(request, token)
    },
  }
}

/** Returns the user of a request that passed an account guard. */
export function accountOf(request: FastifyRequest): AccountPrincipal {
  const { principal } = request
  if (principal?.kind !== 'session' && principal?.kind !== 'token') throw new Error('the route has no account guard')
  return principal
}

async function findAccount(request: FastifyRequest, deps: GuardDeps): Promise<AccountPrincipal> {
  if (request.headers.authorization !== undefined) return findByToken(bearerOf(request, 'mst'), deps)
  const cookie = readSessionCookie(request)
  if (cookie === undefined || tokenKind(cookie) !== 'mss') throw new ApiError('not-signed-in')
  const principal = await findBySession(hashToken(cookie), deps)
  requireSameOrigin(request)
  return principal
}

async function findByToken(token: string | undefined, { store, clock, limits }: GuardDeps): Promise<AccountPrincipal> {
  const now = clock.now()
  const found = token === undefined ? undefined : await store.read.apiTokens.find(hashToken(token), now)
  if (found === undefined) throw new ApiError('not-signed-in')
  if (await store.read.accounts.isSuspended(found.accountId)) throw new ApiError('account-suspended')
  if ((found.accountProvenAt ?? now) < now - limits.tokenProofMs) throw new ApiError('sign-in-too-old')
  if (found.lastUsedAt === null || now - found.lastUsedAt >= TOUCH_INTERVAL_MS) {
    await store.write((tx) => tx.apiTokens.touch(found.id, now))
  }
  const { accountId, login, accountCreatedAt, isOperator, scopes, expiresAt } = found
  const account = { accountId, login, accountCreatedAt, isOperator, requestedAt: now }
  return { kind: 'token', ...account, scopes, expiresAt, credential: found.id }
}

async function findBySession(tokenHash: string, { store, clock }: GuardDeps): Promise<AccountPrincipal> {
  const now = clock.now()
  const found = await store.read.sessions.find(tokenHash, now)
  if (found === undefined) throw new ApiError('not-signed-in')
  let { expiresAt } = found
  if (now - found.lastUsedAt >= TOUCH_INTERVAL_MS) {
    expiresAt = Math.min(now + SESSION_IDLE_MS, found.createdAt + SESSION_MAX_MS)
    await store.write((tx) => tx.sessions.touch(tokenHash, now, expiresAt))
  }
  const { accountId, login, accountCreatedAt, isOperator } = found
  const account = { accountId, login, accountCreatedAt, isOperator, requestedAt: now }
  return { kind: 'session', ...account, scopes: ALL_SCOPES, expiresAt, credential: tokenHash }
}

/** The bearer token of a request when it is of this kind. */
function bearerOf(request: FastifyRequest, kind: TokenKind): string | undefined {
  const match = /^Bearer +(\S+)$/i.exec(request.headers.authorization ?? '')
  const token = match?.[1] ?? ''
  return tokenKind(token) === kind ? token : undefined
}

/** The path's id; the schema has not been checked yet. */
function pathId(request: FastifyRequest): unknown {
  const { params } = request
  return typeof params === 'object' && params !== null && 'id' in params ? params.id : undefined
}
