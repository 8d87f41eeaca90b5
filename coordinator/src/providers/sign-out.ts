import { noteSessionEnd } from '../accounts/sessions.ts'
import { networkOf } from '../address.ts'
import { groupsOf } from '../fairness/groups.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'

/** Maximum session-ended events per logout. */
const MAX_SESSION_EVENTS = 200

/**
 * Ends all sessions of a user who signed out at an identity provider. The provider's session id is ignored, because
 * some send one id but mean all sessions. API tokens stay valid.
 *
 * @throws {ApiError} unknown-provider, foreign-logout, provider-unavailable, too-many-requests
 */
export async function signOutByProvider(parts: Parts, provider: string, token: string, address: string): Promise<void> {
  const client = parts.providers.find(({ config }) => config.name === provider)
  if (client === undefined) throw new ApiError('unknown-provider')
  const limit = parts.limits.providerRepliesPerNetwork
  await parts.rateLimits.pass([{ name: `provider:${networkOf(address)}`, limit }], groupsOf(address, false))
  const { issuer, subject } = await client.signedOut(token)
  await parts.store.write(async (tx) => {
    const accountId = await tx.identities.accountOf(issuer, subject)
    if (accountId === undefined) return
    const sessions = await tx.sessions.list(accountId, parts.clock.now(), { limit: MAX_SESSION_EVENTS })
    await tx.sessions.removeOfAccount(accountId)
    for (const { id } of sessions) await noteSessionEnd(parts, tx, accountId, id)
  })
}
