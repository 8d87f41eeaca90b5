import { backoffMs } from '@muster/protocol/time/backoff.ts'
import { hostOf, networkOf } from '../address.ts'
import { groupsOf } from '../fairness/groups.ts'
import { ApiError, slowDown } from '../http/errors/api-error.ts'
import type { Bucket, SharedBucket } from '../http/throttling/rate-limit.ts'
import type { Parts } from '../parts.ts'
import type { StoredAccount } from '../store/accounts/accounts.ts'
import type { Repositories } from '../store/repositories.ts'
import { issueToken } from '../token.ts'
import { listLocations, locationsOf, type Visitor } from './known-locations.ts'

/** Initial lockout after too many wrong passwords. It doubles with each further failure. */
const FIRST_WAIT_MS = 1000

/** The result of a successful password check. */
export interface CheckedPassword {
  readonly account: StoredAccount
  /**
   * Refunds the attempt to the rate limits. Call it in the transaction that relies on the password.
   *
   * @returns false if the password was changed or the account deleted in the meantime
   */
  confirm(tx: Repositories): Promise<boolean>
}

/**
 * Verifies a password with a slow hash and rate limits. Sign-ins and reauthentications share the same limits.
 *
 * Failures for one login from one host (or from one of the user's browsers) lock out only that host or browser.
 * Failures from elsewhere throttle unknown locations, but never a browser or network where the user has signed in
 * before.
 *
 * @returns undefined if the login or password is wrong
 * @throws {ApiError} slow-down
 */
export type CheckPassword = (login: string, password: string, visitor: Visitor) => Promise<CheckedPassword | undefined>

/** Creates the password check. */
export function createPasswordCheck(parts: Parts): CheckPassword {
  const { store, rateLimits, hasherFor, metrics } = parts
  // Verified for unknown logins and accounts without a password, so that response time does not reveal them.
  let decoy: Promise<string> | undefined
  const decoyHash = () => {
    decoy ??= parts.passwordHasher.hash(issueToken('mss', parts.random))
    return decoy
  }

  return async (login, password, visitor) => {
    const account = await store.read.accounts.byLogin(login)
    const passwordHash = account && (await store.read.identities.passwordHash(account.id))
    const locations = locationsOf(visitor)
    const familiar =
      account === undefined ? [] : await store.read.knownLocations.among(account.id, listLocations(locations))
    const isOwnBrowser = locations.browser !== undefined && familiar.includes(locations.browser)
    const { own, shared } = bucketsOf(parts, login, visitor, isOwnBrowser ? locations.browser : undefined)
    const isKnown = isOwnBrowser || familiar.includes(locations.host)
    const groups = groupsOf(visitor.address, isKnown, familiar.length > 0)
    parts.writeAs(groups)
    const tryId = await store.write(async (tx) => {
      await checkOwn(parts, tx, own)
      return rateLimits.count(tx, [own, ...shared])
    })
    let isRight: boolean
    try {
      if (familiar.length === 0) await rateLimits.slow(shared, groups)
      isRight = await hasherFor(groups).verify(password, passwordHash ?? (await decoyHash()))
    } catch (error) {
      if (error instanceof ApiError) metrics.signIn('limited')
      await store.write((tx) => rateLimits.takeBack(tx, [own, ...shared], tryId))
      throw error
    }
    if (account === undefined || passwordHash === undefined || !isRight) {
      metrics.signIn('wrong')
      return undefined
    }
    return {
      account,
      async confirm(tx) {
        await tx.tries.clear(own.name)
        await rateLimits.takeBack(tx, shared, tryId)
        return (await tx.identities.passwordHash(account.id)) === passwordHash
      },
    }
  }
}

/** Returns the rate-limit buckets. `own` covers one login from one host or known browser, with exponential backoff. */
function bucketsOf({ limits }: Parts, login: string, visitor: Visitor, ownBrowser = hostOf(visitor.address)) {
  const own: Bucket = { name: `sign-in:${login}@${ownBrowser}`, limit: limits.signInPerLogin }
  const shared: readonly SharedBucket[] = [
    { name: `sign-in:${login}`, limit: limits.signInPerLoginAnywhere },
    { name: `sign-in-from:${networkOf(visitor.address)}`, limit: limits.signInPerNetwork },
  ]
  return { own, shared }
}

async function checkOwn({ clock, metrics }: Parts, tx: Repositories, { name, limit }: Bucket): Promise<void> {
  await tx.tries.lock()
  const now = clock.now()
  const tries = await tx.tries.between(name, now - limit.windowMs, now, limit.count * 4)
  const waitMs = backoffMs(tries.length - limit.count, FIRST_WAIT_MS, limit.windowMs)
  const openAt = (tries.at(-1) ?? 0) + waitMs
  if (tries.length < limit.count || now >= openAt) return
  metrics.signIn('limited')
  throw slowDown(openAt - now)
}
