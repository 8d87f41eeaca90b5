import type { Clock } from '@muster/runtime/time/clock.ts'
import type { FastifyRequest } from 'fastify'
import { hostOf } from '../../address.ts'
import type { Limit, Limits } from '../../limits.ts'
import { ApiError, slowDown } from '../errors/api-error.ts'

const TOO_MANY = 'Too many market requests from this address. Sign in to continue without waiting.'

/** What the guard of the market needs. */
export interface MarketReaderDeps {
  readonly clock: Clock
  readonly isMarketPublic: boolean
  readonly limits: Pick<Limits, 'marketReadsPerHost'>
}

/** Admits users who can read contexts. A public market also admits anonymous visitors, with a rate limit per host. */
export function createReaderGuard(
  account: (request: FastifyRequest) => Promise<void>,
  { isMarketPublic, limits, clock }: MarketReaderDeps,
): typeof account {
  if (!isMarketPublic) return account
  const countVisit = createVisitLimit(clock, limits.marketReadsPerHost)
  return async (request) => {
    try {
      await account(request)
    } catch (error) {
      // A browser with an expired cookie is a visitor, but a script must learn that its token is invalid.
      const isSignedOut = error instanceof ApiError && error.code === 'not-signed-in'
      if (!isSignedOut || request.headers.authorization !== undefined) throw error
      countVisit(hostOf(request.ip))
    }
  }
}

/**
 * Limits requests per host in fixed windows. Unlike other limits, it counts in memory, so that anonymous reads can
 * neither fill the store nor hold its write lock.
 */
function createVisitLimit(clock: Clock, { count, windowMs }: Limit): (host: string) => void {
  const visits = new Map<string, number>()
  let windowStart = clock.now()
  return (host) => {
    const now = clock.now()
    if (Math.abs(now - windowStart) >= windowMs) {
      visits.clear()
      windowStart = now
    }
    const earlier = visits.get(host) ?? 0
    if (earlier >= count) throw slowDown(windowStart + windowMs - now, TOO_MANY)
    visits.set(host, earlier + 1)
  }
}
