import type { CloudUser, Price } from '@muster/protocol/wire/clusters/clouds.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { AllowedAccount } from '../config/user-settings.ts'
import type { Journal } from '../journal/journal.ts'
import type { AgentState } from '../lifecycle/agent-state.ts'
import { reportedUntil } from '../lifecycle/costs.ts'
import { type CloudLimits, type ClusterUser, NO_LIMIT } from '../lifecycle/limits.ts'
import { usageOf, ZERO_USAGE } from '../lifecycle/usage.ts'

/** The owner of a cluster, as signed by the coordinator: account ID and login name. */
export interface ClusterOwner {
  readonly owner: string
  readonly login: string
  /** Groups through which the account has access to clouds. */
  readonly groups: readonly string[]
}

/** Access control for the cloud: which accounts may use it, and within which limits. */
export interface CloudUsers {
  /**
   * Checks whether an account may deploy a cluster here. On first use, the login name is pinned to the account ID,
   * because the coordinator may reassign the name of a deleted account.
   *
   * @returns the reason for denial, or undefined if access is allowed
   */
  whyAccessDenied(owner: ClusterOwner): string | undefined
  /**
   * Returns the user that a cluster is charged to. A group counts as one user whose members share its allowance. The
   * allowance is undefined if the user has no access or the cluster is unknown.
   */
  userOf(cluster: Pick<ClusterOwner, 'owner' | 'groups'> | undefined): ClusterUser
  /** Returns each user's current usage, for display. */
  report(state: Pick<AgentState, 'records' | 'spending'>, now: number, userOf: CloudLimits['userOf']): CloudUser[]
}

const KEY_PREFIX = 'account of '

/**
 * Creates the access checks for this cloud.
 *
 * @param getAllowedAccounts - returns the current list, which the owner may change at any time
 * @param getOwnerId - returns the account ID of the cloud's owner, who has no per-user limits
 */
export function openCloudUsers(
  getAllowedAccounts: () => readonly AllowedAccount[],
  getOwnerId: () => string,
  journal: Pick<Journal, 'getEntry' | 'setEntry'>,
): CloudUsers {
  // Group names and account IDs are never reassigned, so they need no pinning.
  const idOf = ({ account, id }: AllowedAccount) =>
    id ?? (/^acc_|[/:]/.test(account) ? account : journal.getEntry(KEY_PREFIX + account))
  return {
    whyAccessDenied({ owner: id, login, groups }) {
      const allowedAccounts = getAllowedAccounts()
      if (id === getOwnerId() || allowedAccounts.some((item) => idOf(item) === id || groups.includes(item.account)))
        return undefined
      const entry = allowedAccounts.find(({ account }) => account === login)
      if (entry === undefined) return `the owner of this cloud has not granted access to ${login}`
      if (idOf(entry) !== undefined) {
        return `the name ${login} now belongs to a different account than the one with access; the cloud's owner can allow ${id}`
      }
      journal.setEntry(KEY_PREFIX + login, id)
      return undefined
    },
    userOf({ owner: account, groups } = { owner: '', groups: [] }) {
      if (account === getOwnerId()) return { account, allowance: NO_LIMIT }
      const allowedAccounts = getAllowedAccounts()
      const allowedAccount = allowedAccounts.find((item) => idOf(item) === account)
      if (allowedAccount !== undefined) return { account, allowance: allowedAccount.allowance }
      const group = allowedAccounts.find((item) => groups.includes(item.account))
      return { account: group?.account ?? account, allowance: group?.allowance }
    },
    report(state, now, userOf) {
      const allowedAccounts = getAllowedAccounts()
      if (allowedAccounts.length === 0) return []
      const { accounts } = usageOf(state, reportedUntil(now), userOf)
      return allowedAccounts.map((item) => {
        const { recentLaunches: _, spent, ...usage } = accounts.get(String(idOf(item))) ?? ZERO_USAGE
        const { account, isSigned } = item
        const entry = isSigned === undefined ? { account } : { account, isSigned }
        return { ...entry, allowance: withoutUndefined(item.allowance), ...usage, spent: spent.map(roundCosts) }
      })
    },
  }
}

function roundCosts({ amount, currency }: Price): Price {
  return { amount: Math.round(amount * 100) / 100, currency }
}
