import type { Repositories } from '../store/repositories.ts'
import { type Change, dismissOperator } from './operators.ts'

/**
 * Locks a user out: ends their sessions and event streams, and disables their API tokens and sign-in. Their data,
 * machines, cloud agents and clusters are not touched. An operator loses that role, so that only people who can sign in
 * count as operators.
 *
 * @throws {ApiError} last-operator
 */
export async function suspendAccount(tx: Repositories, accountId: string, change: Change): Promise<void> {
  if (await tx.accounts.isSuspended(accountId)) return
  await dismissOperator(tx, accountId, change)
  await tx.accounts.setSuspended(accountId, change.at)
  await tx.sessions.removeOfAccount(accountId)
  await tx.devices.removeApprovedBy(accountId)
  await tx.events.append({ accountId, type: 'account-suspended', subject: accountId, ...change })
}

/** Lets a suspended user sign in again. Their API tokens work again, too. */
export async function resumeAccount(tx: Repositories, accountId: string, change: Change): Promise<void> {
  if (!(await tx.accounts.isSuspended(accountId))) return
  await tx.accounts.setSuspended(accountId, null)
  await tx.events.append({ accountId, type: 'account-resumed', subject: accountId, ...change })
}
