import type { AccountPrincipal } from '../http/auth/principal.ts'
import type { Parts } from '../parts.ts'
import type { Transaction } from '../store/store.ts'
import { type FoundAudience, findAudience } from './audience.ts'

/**
 * Resolves the user or group to share with. The result reveals whether an account exists, so unknown names are
 * rate-limited: commit the transaction before reporting the failure.
 *
 * @throws {ApiError} slow-down
 */
export async function resolveAudience(
  { limits, rateLimits }: Parts,
  tx: Transaction,
  by: AccountPrincipal,
  name: string,
): Promise<FoundAudience | undefined> {
  const wrongNames = { name: `share-with:${by.accountId}`, limit: limits.wrongNamesPerAccount }
  await rateLimits.check(tx, [wrongNames])
  const found = await findAudience(tx, by, name)
  if (found === undefined) await rateLimits.count(tx, [wrongNames])
  return found
}
