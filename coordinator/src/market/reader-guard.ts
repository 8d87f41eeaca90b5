import { hostOf } from '../address.ts'
import type { Guard } from '../http/auth/guard.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'

const TOO_MANY = 'Too many market requests from this address. Sign in to continue without waiting.'

/** Admits users who can read contexts. A public market also admits anonymous visitors, with a rate limit per host. */
export function createReaderGuard({ guards, isMarketPublic, limits, rateLimits, store }: Parts): Guard {
  const account = guards.account('contexts:read')
  if (!isMarketPublic) return account
  return async (request) => {
    try {
      await account(request)
    } catch (error) {
      // A browser with an expired cookie is a visitor, but a script must learn that its token is invalid.
      const isSignedOut = error instanceof ApiError && error.code === 'not-signed-in'
      if (!isSignedOut || request.headers.authorization !== undefined) throw error
      const buckets = [{ name: `market:${hostOf(request.ip)}`, limit: limits.marketReadsPerHost, reason: TOO_MANY }]
      await store.write(async (tx) => {
        await rateLimits.check(tx, buckets)
        await rateLimits.count(tx, buckets)
      })
    }
  }
}
