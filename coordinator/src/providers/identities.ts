import type { IdentityList } from '@muster/protocol/wire/providers.ts'
import { isConfirmed } from '../accounts/sessions.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import type { Parts } from '../parts.ts'
import { GROUP_PROOF_MS } from '../store/provider-groups.ts'
import type { Transaction } from '../store/store.ts'
import { wireTime } from '../wire-time.ts'

/** The ways in which one can sign in to the account that asks. */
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
 * Removes a way to sign in, with the groups that it has proven.
 *
 * @throws {ApiError} not-found; last-identity - nobody could sign in any more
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
