import type { PasswordChange } from '@muster/protocol/wire/accounts/accounts.ts'
import type { Change } from '../administration/operators.ts'
import { requireNoGuestMachines } from '../clouds/change.ts'
import { groupsOf } from '../fairness/groups.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { endClaim } from '../pairing/expiry.ts'
import type { Parts } from '../parts.ts'
import type { StoredAccount } from '../store/accounts/accounts.ts'
import type { Transaction } from '../store/store.ts'
import { pairingTopic } from '../topics.ts'
import type { Visitor } from './known-locations.ts'
import type { CheckPassword } from './password-check.ts'
import { requireConfirmed } from './sessions.ts'

/** Self-service account changes. Each requires the current password or a recent reauthentication. */
export interface OwnAccount {
  /**
   * Changes the password and ends all other sessions. API tokens stay valid.
   *
   * @throws {ApiError} wrong-password, slow-down
   */
  changePassword(change: PasswordChange, by: AccountPrincipal, visitor: Visitor): Promise<void>
  /** Reauthenticates the current session. @throws {ApiError} wrong-password, slow-down */
  confirm(password: string, by: AccountPrincipal, visitor: Visitor): Promise<void>
  /**
   * Deletes the account and everything it owns, except its events.
   *
   * @param password - undefined if the session has reauthenticated
   * @throws {ApiError} wrong-password, slow-down, confirmation-needed, cluster-deployed, cloud-in-use, last-operator
   */
  remove(password: string | undefined, by: AccountPrincipal, visitor: Visitor): Promise<void>
}

/** Creates the self-service account operations. */
export function createOwnAccount(parts: Parts, checkPassword: CheckPassword): OwnAccount {
  const { store, clock, hasherFor } = parts

  async function requirePassword(password: string, by: AccountPrincipal, visitor: Visitor) {
    const checked = await checkPassword(by.login, password, visitor)
    if (checked?.account.id !== by.accountId) throw new ApiError('wrong-password')
    return checked
  }

  return {
    async changePassword({ currentPassword, newPassword }, by, visitor) {
      const checked = await requirePassword(currentPassword, by, visitor)
      const passwordHash = await hasherFor(groupsOf(visitor.address, true)).hash(newPassword)
      const { accountId } = by
      await store.write(async (tx) => {
        if (!(await checked.confirm(tx))) throw new ApiError('wrong-password')
        await tx.identities.setPassword(accountId, passwordHash)
        const endedSessions = await tx.sessions.removeOthers(accountId, by.credential)
        await tx.events.append({
          accountId,
          at: clock.now(),
          type: 'password-changed',
          subject: accountId,
          actor: accountId,
          data: { endedSessions },
        })
      })
    },

    async confirm(password, by, visitor) {
      const checked = await requirePassword(password, by, visitor)
      await store.write(async (tx) => {
        if (!(await checked.confirm(tx))) throw new ApiError('wrong-password')
        await tx.sessions.confirm(by.credential, clock.now())
      })
    },

    async remove(password, by, visitor) {
      const checked = password === undefined ? undefined : await requirePassword(password, by, visitor)
      await store.write(async (tx) => {
        if (checked === undefined) await requireConfirmed(parts, tx.sessions, by)
        else if (!(await checked.confirm(tx))) throw new ApiError('wrong-password')
        await deleteAccount(tx, { id: by.accountId, login: by.login }, { actor: by.accountId, at: clock.now() })
      })
    },
  }
}

/**
 * Deletes an account and everything it owns, except its events. It never leaves cloud machines without an owner, or the
 * remaining users without an operator.
 *
 * @throws {ApiError} cluster-deployed, cloud-in-use, last-operator
 */
export async function deleteAccount(
  tx: Transaction,
  { id: accountId, login }: Pick<StoredAccount, 'id' | 'login'>,
  { actor, at }: Change,
): Promise<void> {
  const operators = await tx.operators.all()
  const isLastOperator = operators.length === 1 && operators[0]?.accountId === accountId
  if (isLastOperator && (await tx.accounts.count()) > 1) throw new ApiError('last-operator')
  const deployed = await tx.deployments.liveOf(accountId)
  // Otherwise no one could delete their machines.
  if (deployed.length > 0) throw new ApiError('cluster-deployed', `Clusters with machines: ${deployed.join(', ')}.`)
  for (const cloud of await tx.clouds.ofOwner(accountId)) {
    await requireNoGuestMachines(tx, cloud)
    await tx.nameBindings.release(cloud.id)
  }
  await tx.sessions.removeOfAccount(accountId)
  await tx.apiTokens.removeOfAccount(accountId)
  await tx.devices.removeApprovedBy(accountId)
  await tx.knownLocations.removeOfAccount(accountId)
  await tx.operators.remove(accountId)
  await tx.replies.removeOfAccount(accountId)
  await tx.shares.removeOfAccount(accountId)
  await leavePairings(tx, accountId)
  const machines = await tx.machines.removeOfOwner(accountId)
  const contexts = await tx.contexts.removeOfOwner(accountId)
  const clusters = await tx.clusters.removeOfOwner(accountId)
  const clouds = await tx.clouds.removeOfOwner(accountId)
  await tx.accounts.remove(accountId)
  await tx.events.append({
    accountId,
    at,
    type: 'account-deleted',
    subject: accountId,
    actor,
    data: { login, machines, contexts, clusters, clouds },
  })
}

/** Releases machines that the account has only claimed, and deletes its completed and ended pairings. */
async function leavePairings(tx: Transaction, accountId: string): Promise<void> {
  for (const pairing of await tx.pairings.claimedBy(accountId)) {
    if (pairing.state === 'claimed') {
      await endClaim(tx, pairing, 'given-up')
      continue
    }
    await tx.pairings.remove(pairing.id)
    tx.notify(pairingTopic(pairing.id))
  }
  await tx.claims.removeOfAccount(accountId)
}
