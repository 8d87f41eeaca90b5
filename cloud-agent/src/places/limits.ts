import { describeAllowance, describePrice } from '@muster/clusters/planning/offer-words.ts'
import type { Price } from '@muster/protocol/wire/clouds.ts'
import { type Place, priceOf } from './place.ts'
import { NOTHING_USED, type Share, type Usage } from './usage.ts'

/** What machines may take at most; undefined: as much as there is. */
export interface Allowance {
  readonly machines: number | undefined
  readonly cpus: number | undefined
  readonly memoryMiB: number | undefined
  /** Machines that are asked for within one minute. */
  readonly launchesPerMinute: number | undefined
  /** Once it is spent, nothing new is started in this month, and workers go. */
  readonly moneyPerMonth: Price | undefined
}

/** What the owner of a cloud lets this agent use. */
export interface CloudLimits extends Allowance {
  /** Requests without an answer at the same time. */
  readonly requestsAtOnce: number
  /** For whom the machines of a cluster are made. */
  userOf(cluster: string): ClusterUser
  /** Why the owner of a cluster wants no more machines of a service now, in words; undefined when they may be started. */
  holdOf(cluster: string, service: string, price: Price | undefined): string | undefined
}

/** An account that uses the cloud. */
export interface ClusterUser {
  readonly account: string
  /** Undefined: nothing new is started for it. */
  readonly allowance: Allowance | undefined
}

export const NO_LIMIT: Allowance = {
  machines: undefined,
  cpus: undefined,
  memoryMiB: undefined,
  launchesPerMinute: undefined,
  moneyPerMonth: undefined,
}

export const DEFAULT_LIMITS: CloudLimits = {
  ...NO_LIMIT,
  launchesPerMinute: 60,
  requestsAtOnce: 5,
  userOf: () => ({ account: '', allowance: NO_LIMIT }),
  holdOf: () => undefined,
}

const ALL = 'the owner of this cloud allows'

/** The limit that keeps one more machine from being asked for now, in words; undefined when there is room. */
export function limitReached(limits: CloudLimits, usage: Usage, place: Place): string | undefined {
  const hold = limits.holdOf(place.cluster, place.slot.service, priceOf(place))
  if (hold !== undefined) return hold
  const { account, allowance } = limits.userOf(place.cluster)
  if (allowance === undefined) return 'the owner of this cloud does not let you use it any more'
  const own = usage.accounts.get(account) ?? NOTHING_USED
  const reached = allowanceReached(limits, usage, place, ALL) ?? allowanceReached(allowance, own, place, `${ALL} you`)
  if (reached !== undefined) return reached
  return usage.open < limits.requestsAtOnce ? undefined : `${usage.open} requests wait for an answer`
}

/** Whether money limits a cluster at all. */
export function hasBudget(limits: CloudLimits, cluster: string): boolean {
  return (limits.moneyPerMonth ?? limits.userOf(cluster).allowance?.moneyPerMonth) !== undefined
}

/** Why a cluster has no money left in this month, in words; undefined when it has, or needs none. */
export function budgetSpent(limits: CloudLimits, usage: Usage, cluster: string): string | undefined {
  const { account, allowance = NO_LIMIT } = limits.userOf(cluster)
  const own = usage.accounts.get(account) ?? NOTHING_USED
  return moneyReached(limits, usage, ALL) ?? moneyReached(allowance, own, `${ALL} you`)
}

function allowanceReached(allowance: Allowance, used: Share, place: Place, who: string): string | undefined {
  const { size } = place
  const { machines = Infinity, cpus = Infinity, memoryMiB = Infinity, launchesPerMinute = Infinity } = allowance
  if (used.machines >= machines) return `${who} ${describeAllowance({ machines })}`
  if (used.cpus + size.cpus > cpus) return `${who} ${describeAllowance({ cpus })}`
  if (used.memoryMiB + size.memoryMiB > memoryMiB) return `${who} ${describeAllowance({ memoryMiB })}`
  if (used.recent >= launchesPerMinute) return `${used.recent} machines were requested within the last minute`
  const { moneyPerMonth: budget } = allowance
  if (budget !== undefined && priceOf(place)?.currency !== budget.currency) {
    return `${who} ${describePrice(budget)} a month, and the price of ${size.flavor} in ${budget.currency} is not known`
  }
  return moneyReached(allowance, used, who)
}

function moneyReached({ moneyPerMonth: budget }: Allowance, { spent }: Share, who: string): string | undefined {
  if (budget === undefined) return undefined
  const { amount = 0 } = spent.find(({ currency }) => currency === budget.currency) ?? {}
  return amount < budget.amount ? undefined : `${who} ${describePrice(budget)} a month, and they are spent`
}
