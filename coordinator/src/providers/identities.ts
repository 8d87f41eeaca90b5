import type { IdentityList } from '@muster/protocol/wire/accounts/providers.ts'
import { isConfirmed } from '../accounts/sessions.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import { GROUP_PROOF_MS } from '../store/accounts/provider-groups.ts'
import type { Transaction } from '../store/store.ts'
import { wireTime } from '../wire-time.ts'

/** Lists the caller's sign-in methods. */
export async function listIdentities(parts: Parts, by: AccountPrincipal): Promise<IdentityList> {
  const { identities, sessions, providerGroups } = parts.store.read
  const groups = await providerGroups.of(by.accountId, parts.clock.now() - GROUP_PROOF_MS)
  const providerOf = (issuer: string) => parts.providers.find(({ config }) => config.issuer === issuer)?.config
  return {
    hasPassword: (await identities.passwordHash(by.accountId)) !== undefined,
    isConfirmed: await isConfirmed(parts, sessions, by),
    items: (await identities.list(by.accountId)).map(({ id, issuer, name, linkedAt }) => {
      const provider = providerOf(issuer)
      return {
        id,
        issuer,
        name,
        linkedAt: wireTime(linkedAt),
        ...(provider === undefined ? {} : { provider: { name: provider.name, title: provider.title } }),
      }
    }),
    groups: groups.map(({ provider, name }) => `${provider}:${name}`),
  }
}

/**
 * Unlinks an identity and removes its provider groups.
 *
 * @throws {ApiError} not-found; last-identity - it is the only sign-in method
 */
export async function removeIdentity(
  { clock, providers }: Parts,
  tx: Transaction,
  accountId: string,
  id: string,
): Promise<void> {
  const identities = await tx.identities.list(accountId)
  const identity = identities.find((one) => one.id === id)
  if (identity === undefined) throw notFound()
  const isLast = identities.length === 1 && (await tx.identities.passwordHash(accountId)) === undefined
  if (isLast) throw new ApiError('last-identity')
  await tx.identities.remove(accountId, id)
  const now = clock.now()
  for (const { config } of providers) {
    if (config.issuer === identity.issuer) await tx.providerGroups.replace(accountId, config.name, [], now)
  }
  const data = { name: identity.name, issuer: identity.issuer }
  await tx.events.append({ accountId, at: now, type: 'identity-removed', subject: id, actor: accountId, data })
}
