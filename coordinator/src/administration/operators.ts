import { ApiError } from '../http/errors/api-error.ts'
import type { StoredOperator } from '../store/accounts/operators.ts'
import { GROUP_PROOF_MS } from '../store/accounts/provider-groups.ts'
import type { Repositories } from '../store/repositories.ts'
import { revokeSetupToken } from './setup-token.ts'

/** The actor and time of a change. */
export interface Change {
  /** The acting account, or `operator` for the coordinator's CLI. */
  readonly actor: string
  /** Epoch ms. */
  readonly at: number
}

/** The new operator status of an account. */
type Outcome = StoredOperator | { readonly accountId: string; readonly basis: 'none' }

/** Grants the operator role, on behalf of another operator or the coordinator's CLI. @throws {ApiError} account-suspended */
export async function appointOperator(tx: Repositories, accountId: string, change: Change): Promise<void> {
  if (await tx.accounts.isSuspended(accountId)) throw new ApiError('account-suspended')
  const former = (await tx.operators.all()).find((one) => one.accountId === accountId)
  if (former?.basis === 'appointed') return
  await settle(tx, { accountId, basis: 'appointed', provenAt: former?.provenAt ?? null }, change)
}

/** Revokes the operator role. @throws {ApiError} last-operator */
export async function dismissOperator(tx: Repositories, accountId: string, change: Change): Promise<void> {
  const all = await tx.operators.all()
  if (!all.some((one) => one.accountId === accountId)) return
  if (all.length === 1) throw new ApiError('last-operator')
  await settle(tx, { accountId, basis: 'none' }, change)
}

/**
 * Updates the operator role from an identity provider's groups at sign-in. Appointed operators keep the role.
 *
 * @returns the basis of the account's operator role, or `none`
 */
export async function followProvider(
  tx: Repositories,
  accountId: string,
  isNamed: boolean,
  at: number,
): Promise<Outcome['basis']> {
  const all = await tx.operators.all()
  const former = all.find((one) => one.accountId === accountId)
  if (former?.basis === 'appointed') return 'appointed'
  if (isNamed) {
    await settle(tx, { accountId, basis: 'proven', provenAt: at }, { actor: accountId, at }, former)
    return 'proven'
  }
  if (former === undefined) return 'none'
  const outcome = endOrKeep(former, all.length)
  await settle(tx, outcome, { actor: accountId, at }, former)
  return outcome.basis
}

/**
 * Revokes the role of operators whose provider has stopped asserting it, or has not asserted it for a week. The last
 * operator always keeps it.
 */
export async function endLapsedOperators(tx: Repositories, at: number): Promise<void> {
  const all = await tx.operators.all()
  let left = all.length
  for (const one of all) {
    const counts = one.basis === 'appointed' || (one.basis === 'proven' && at - (one.provenAt ?? 0) <= GROUP_PROOF_MS)
    if (counts) continue
    const outcome = endOrKeep(one, left)
    if (outcome.basis === 'none') left -= 1
    await settle(tx, outcome, { actor: one.accountId, at }, one)
  }
}

function endOrKeep(former: StoredOperator, count: number): Outcome {
  return count === 1 ? { ...former, basis: 'kept' } : { accountId: former.accountId, basis: 'none' }
}

/** Stores the role, and records an event if it changed. */
async function settle(tx: Repositories, next: Outcome, { actor, at }: Change, former?: StoredOperator): Promise<void> {
  await revokeSetupToken(tx)
  const { accountId, basis } = next
  if (next.basis === 'none') await tx.operators.remove(accountId)
  else await tx.operators.set(next)
  if (former?.basis === basis) return
  const data = { isOperator: basis !== 'none', basis }
  await tx.events.append({ accountId, at, type: 'operator-changed', subject: accountId, actor, data })
}
