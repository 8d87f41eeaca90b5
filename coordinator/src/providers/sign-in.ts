import type { ProviderPurpose } from '@muster/protocol/wire/accounts/providers.ts'
import type { Visitor } from '../accounts/known-locations.ts'
import { requireConfirmed, type StartedSession, startSession } from '../accounts/sessions.ts'
import { networkOf } from '../address.ts'
import { followProvider } from '../administration/operators.ts'
import { groupsOf } from '../fairness/groups.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { Transaction } from '../store/store.ts'
import { proveBrowser, recognizeBrowser } from './browser-proof.ts'
import type { ProviderClient } from './client.ts'
import type { ProviderConfig } from './config.ts'
import type { Person } from './person.ts'
import { register } from './register.ts'
import { groupsToStore } from './stored-groups.ts'

/** The outcome of a provider's redirect. */
export interface Accepted {
  readonly purpose: ProviderPurpose
  readonly principal: AccountPrincipal
  /** The new session's token, if the purpose was to sign in. */
  readonly token?: string
  /** See `Registered`. */
  readonly takenLogin?: string | undefined
}

/** Single sign-on in two steps: redirect to the provider, then handle its redirect back. */
export interface ProviderSignIn {
  /**
   * Starts a sign-in.
   *
   * @param browserToken - identifies the browser that must receive the redirect
   * @returns the provider's sign-in URL
   * @throws {ApiError} unknown-provider, provider-unavailable
   */
  begin(provider: string, purpose: ProviderPurpose, browserToken: string): Promise<string>
  /**
   * Handles the redirect: signs in, links the identity to the current account, or reauthenticates the session.
   *
   * @param findOwner - returns the signed-in user, or throws {ApiError} not-signed-in
   * @throws {ApiError} unknown-provider, foreign-reply, used-reply, provider-denied, provider-unavailable,
   * registration-closed, identity-taken, other-identity, confirmation-needed
   */
  accept(
    provider: string,
    query: string,
    visitor: Visitor,
    findOwner: () => Promise<AccountPrincipal>,
  ): Promise<Accepted>
}

/** Creates single sign-on for the configured providers. */
export function createProviderSignIn(parts: Parts): ProviderSignIn {
  const { store, random, log } = parts
  const strange = new Set<string>()

  function find(name: string): ProviderClient {
    const client = parts.providers.find(({ config }) => config.name === name)
    if (client === undefined) throw new ApiError('unknown-provider')
    return client
  }

  /** The redirect URL registered at the provider. The page at that URL passes the result to `accept`. */
  const returnUrl = (name: string) => `${parts.publicUrl()}/signin/with/${name}`

  function warnOfGroups({ name, claims }: ProviderConfig, { hasStrangeGroups }: Person): void {
    if (!hasStrangeGroups || strange.has(name)) return
    strange.add(name)
    log.warn(
      { provider: name, claim: claims.groups },
      'ignoring groups from an identity provider: not strings, or too many',
    )
  }

  return {
    begin(provider, purpose, browserToken) {
      const client = find(provider)
      return client.signInUrl(returnUrl(provider), proveBrowser(browserToken, provider, purpose, random))
    },

    async accept(provider, query, visitor, findOwner) {
      const client = find(provider)
      const reply = new URL(`${returnUrl(provider)}?${query.replace(/^\?/, '')}`)
      const proof = recognizeBrowser(visitor.browserToken, provider, reply.searchParams.get('state') ?? '')
      if (proof === undefined) throw new ApiError('foreign-reply')
      const { purpose } = proof
      const owner = purpose === 'sign-in' ? undefined : await findOwner()
      const limit = parts.limits.providerRepliesPerNetwork
      const { address } = visitor
      await parts.rateLimits.pass([{ name: `provider:${networkOf(address)}`, limit }], groupsOf(address, false))
      const person = await client.identify(reply, proof)
      warnOfGroups(client.config, person)
      if (owner === undefined) {
        const started = await store.write((tx) => signIn(parts, tx, client.config, person, visitor))
        parts.metrics.signIn('done')
        return { purpose, ...started }
      }
      const use = purpose === 'link' ? link : confirm
      await store.write((tx) => use(parts, tx, client.config, person, owner))
      return { purpose, principal: owner }
    },
  }
}

async function signIn(
  parts: Parts,
  tx: Transaction,
  config: ProviderConfig,
  person: Person,
  visitor: Visitor,
): Promise<StartedSession & { readonly takenLogin?: string | undefined }> {
  const knownId = await tx.identities.accountOf(person.issuer, person.subject)
  const known = knownId === undefined ? undefined : await tx.accounts.byId(knownId)
  if (known !== undefined) {
    await note(parts, tx, config, person, known.id)
    return startSession(parts, tx, known, visitor)
  }
  const { account, takenLogin } = await register(parts, tx, config, person)
  await insertIdentity(parts, tx, person, account.id)
  await note(parts, tx, config, person, account.id)
  return { ...(await startSession(parts, tx, account, visitor)), takenLogin }
}

async function link(
  parts: Parts,
  tx: Transaction,
  config: ProviderConfig,
  person: Person,
  owner: AccountPrincipal,
): Promise<void> {
  await requireConfirmed(parts, tx.sessions, owner)
  const knownId = await tx.identities.accountOf(person.issuer, person.subject)
  if (knownId !== undefined && knownId !== owner.accountId) throw new ApiError('identity-taken')
  if (knownId === undefined) {
    const id = await insertIdentity(parts, tx, person, owner.accountId)
    await tx.events.append({
      accountId: owner.accountId,
      at: parts.clock.now(),
      type: 'identity-linked',
      subject: id,
      actor: owner.accountId,
      data: { provider: config.name, name: person.name },
    })
  }
  await note(parts, tx, config, person, owner.accountId)
}

async function confirm(
  parts: Parts,
  tx: Transaction,
  config: ProviderConfig,
  person: Person,
  owner: AccountPrincipal,
): Promise<void> {
  const knownId = await tx.identities.accountOf(person.issuer, person.subject)
  if (knownId !== owner.accountId) throw new ApiError('other-identity')
  await note(parts, tx, config, person, owner.accountId)
  await tx.sessions.confirm(owner.credential, parts.clock.now())
}

async function insertIdentity(parts: Parts, tx: Transaction, person: Person, accountId: string): Promise<string> {
  const { issuer, subject, name } = person
  const id = parts.ids('idn')
  await tx.identities.link({ id, issuer, subject, accountId, name, linkedAt: parts.clock.now() })
  return id
}

/**
 * Stores the name, groups and time of a sign-in. If the provider omits the groups, the stored ones remain until they
 * expire.
 */
async function note(
  { clock }: Parts,
  tx: Transaction,
  config: ProviderConfig,
  { issuer, subject, name, groups }: Person,
  accountId: string,
): Promise<void> {
  const now = clock.now()
  const isSilent = config.claims.groups !== undefined && groups === undefined
  await tx.identities.note(issuer, subject, name, isSilent ? now : null)
  if (groups !== undefined) {
    await tx.providerGroups.replace(accountId, config.name, await groupsToStore(tx, config, groups), now)
    const isNamed = groups.some((group) => config.operatorGroups.includes(group))
    if (config.operatorGroups.length > 0) await followProvider(tx, accountId, isNamed, now)
  }
  if ((await tx.identities.passwordHash(accountId)) === undefined) await tx.accounts.prove(accountId, now)
}
