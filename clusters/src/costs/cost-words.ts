import type { CloudDayCosts } from '@muster/protocol/wire/costs.ts'
import { describePrice } from '../planning/offer-words.ts'
import { type CostSum, sumCosts } from './cost-sums.ts'

/** What something has taken, with its name. */
export interface NamedCosts extends CostSum {
  readonly name: string
}

/** The costs of a cluster, each time all of them. */
export interface CostOverview {
  readonly total: CostSum
  readonly services: readonly NamedCosts[]
  readonly clouds: readonly NamedCosts[]
  /** Oldest first. */
  readonly days: readonly NamedCosts[]
}

const HOUR_S = 3600

/** Adds the costs of a cluster by service, cloud and day. */
export function costOverview(told: readonly CloudDayCosts[]): CostOverview {
  const parts = told.flatMap(({ cloud, day, services }) => services.map((one) => ({ cloud, day, ...one })))
  const by = (key: 'service' | 'cloud' | 'day') =>
    Array.from(
      Map.groupBy(parts, (part) => part[key]),
      ([name, all]) => ({ name, ...sumCosts(all) }),
    )
  return { total: sumCosts(parts), services: by('service'), clouds: by('cloud'), days: by('day') }
}

/** Machine hours: `12.5 h`. */
export function hoursWords(seconds: number): string {
  return `${(seconds / HOUR_S).toLocaleString('en', { maximumFractionDigits: 1 })} h`
}

/** Money, each currency by itself, and the hours without a price. */
export function moneyWords({ money, unpricedSeconds }: CostSum): string {
  if (money.length === 0) return 'no price known'
  const priced = money.map(describePrice).join(' + ')
  return unpricedSeconds === 0 ? priced : `${priced}, and ${hoursWords(unpricedSeconds)} without a known price`
}
