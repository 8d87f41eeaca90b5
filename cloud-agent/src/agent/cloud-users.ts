import type { CloudUser, Price } from '@muster/protocol/wire/clouds.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { Journal } from '../journal/journal.ts'
import { toldUntil } from '../places/costs.ts'
import type { Ledger } from '../places/ledger.ts'
import { type CloudLimits, type ClusterUser, NO_LIMIT } from '../places/limits.ts'
import { NOTHING_USED, usageOf } from '../places/usage.ts'
import type { AllowedAccount } from './user-settings.ts'

/** Who owns a cluster, as the coordinator has signed it: an account by its id, and its name. */
export interface ClusterOwner {
  readonly owner: string
  readonly login: string
  /** Groups that give the account a right to clouds. */
  readonly groups: readonly string[]
}

/** Who may use the cloud. */
export interface CloudUsers {
  /**
   * Lets the first cluster of an account come. From then on, its name stands for this account: at the coordinator somebody
   * else may get the name of a deleted one.
   *
   * @returns why it may not; undefined when it may
   */
  refusalOf(owner: ClusterOwner): string | undefined
  /** For whom a cluster is: a group counts as one user, whose members share its allowance. Without an allowance when that may not use the cloud, or the cluster is not known. */
  userOf(cluster: Pick<ClusterOwner, 'owner' | 'groups'> | undefined): ClusterUser
  /** What each of them uses, for people. */
  report(ledger: Pick<Ledger, 'places' | 'spending'>, now: number, userOf: CloudLimits['userOf']): CloudUser[]
}

const FACT = 'account of '

/**
 * @param allowed - as it is now: the owner may change it at any time
 * @param owner - id of the account that the cloud belongs to, which has no limits of its own
 */
export function openCloudUsers(
  allowed: () => readonly AllowedAccount[],
  owner: () => string,
  journal: Pick<Journal, 'factOf' | 'saveFact'>,
): CloudUsers {
  // Groups and ids name somebody for good.
  const idOf = ({ account, id }: AllowedAccount) =>
    id ?? (/^acc_|[/:]/.test(account) ? account : journal.factOf(FACT + account))
  return {
    refusalOf({ owner: id, login, groups }) {
      const all = allowed()
      if (id === owner() || all.some((one) => idOf(one) === id || groups.includes(one.account))) return undefined
      const named = all.find(({ account }) => account === login)
      if (named === undefined) return `the owner of this cloud does not let ${login} use it`
      if (idOf(named) !== undefined) {
        return `${login} is another account than the one that may use this cloud; its owner can allow ${id}`
      }
      journal.saveFact(FACT + login, id)
      return undefined
    },
    userOf({ owner: account, groups } = { owner: '', groups: [] }) {
      if (account === owner()) return { account, allowance: NO_LIMIT }
      const all = allowed()
      const found = all.find((one) => idOf(one) === account)
      if (found !== undefined) return { account, allowance: found.allowance }
      const group = all.find((one) => groups.includes(one.account))
      return { account: group?.account ?? account, allowance: group?.allowance }
    },
    report(ledger, now, userOf) {
      const all = allowed()
      if (all.length === 0) return []
      const { accounts } = usageOf(ledger, toldUntil(now), userOf)
      return all.map((one) => {
        const { recent: _, spent, ...taken } = accounts.get(String(idOf(one))) ?? NOTHING_USED
        const { account, isSigned } = one
        const named = isSigned === undefined ? { account } : { account, isSigned }
        return { ...named, allowance: withoutUndefined(one.allowance), ...taken, spent: spent.map(roundCosts) }
      })
    },
  }
}

function roundCosts({ amount, currency }: Price): Price {
  return { amount: Math.round(amount * 100) / 100, currency }
}
