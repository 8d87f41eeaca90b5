import { backoffMs } from '@muster/protocol/time/backoff.ts'
import { hostOf, networkOf } from '../address.ts'
import { groupsOf } from '../fairness/groups.ts'
import { ApiError, slowDown } from '../http/api-error.ts'
import type { Bucket, SharedBucket } from '../http/rate-limit.ts'
import type { Parts } from '../parts.ts'
import type { StoredAccount } from '../store/accounts.ts'
import type { Repositories } from '../store/repositories.ts'
import { issueToken } from '../token.ts'
import { listPlaces, placesOf, type Visitor } from './familiar-places.ts'

/** First wait after too many wrong passwords; doubles with each further one. */
const FIRST_WAIT_MS = 1000

/** A right password. */
export interface CheckedPassword {
  readonly account: StoredAccount
  /**
   * Takes the try back; call it in the transaction that acts on the password.
   *
   * @returns false when the password was changed or the account deleted meanwhile
   */
  confirm(tx: Repositories): Promise<boolean>
}

/**
 * Compares a password, slowly on purpose and with limited tries: those at sign-in and those of a signed-in person count
 * together.
 *
 * Wrong ones for one name from one host, or from one browser of its owner, make that host or browser wait. What others do to
 * the name or in the network slows strangers down, and never those who were right before from this browser or network.
 *
 * @returns undefined when name or password is wrong
 * @throws {ApiError} slow-down
 */
export type CheckPassword = (login: string, password: string, visitor: Visitor) => Promise<CheckedPassword | undefined>

/** Creates the comparison. */
export function createPasswordCheck(parts: Parts): CheckPassword {
  const { store, rateLimits, hasherFor, metrics } = parts
  // For names that do not exist or have no password, so that the time of an answer does not tell.
  let decoy: Promise<string> | undefined
  const decoyHash = () => {
    decoy ??= parts.passwordHasher.hash(issueToken('mss', parts.random))
    return decoy
  }

  return async (login, password, visitor) => {
    const account = await store.read.accounts.byLogin(login)
    const passwordHash = account && (await store.read.identities.passwordHash(account.id))
    const places = placesOf(visitor)
    const familiar = account === undefined ? [] : await store.read.familiar.among(account.id, listPlaces(places))
    const isOwnBrowser = places.browser !== undefined && familiar.includes(places.browser)
    const { own, shared } = bucketsOf(parts, login, visitor, isOwnBrowser ? places.browser : undefined)
    const isKnown = isOwnBrowser || familiar.includes(places.host)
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

/** `own` is one name from one host, or from a browser of its owner, where waits grow. */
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
