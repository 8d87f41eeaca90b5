import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import type { DayCosts, ServiceCosts } from '@muster/protocol/wire/clusters/costs.ts'

/** Machine time and cost, summed over any set of machines. */
export type CostSum = Omit<ServiceCosts, 'service'>

/** Sums machine time and cost, keeping currencies separate. */
export function sumCosts(parts: readonly CostSum[]): Required<CostSum> {
  const total = (key: Exclude<keyof CostSum, 'money'>) => parts.reduce((sum, part) => sum + (part[key] ?? 0), 0)
  return {
    seconds: total('seconds'),
    coreSeconds: total('coreSeconds'),
    idleSeconds: total('idleSeconds'),
    unpricedSeconds: total('unpricedSeconds'),
    money: sumMoney(parts.flatMap(({ money }) => money)),
  }
}

/** Merges entries for the same day and service, oldest day first. */
export function sumDays(parts: readonly DayCosts[]): readonly DayCosts[] {
  const days = Map.groupBy(parts, ({ day }) => day)
  return Array.from(days, ([day, entries]) => {
    const services = Map.groupBy(
      entries.flatMap((entry) => entry.services),
      ({ service }) => service,
    )
    return {
      day,
      services: Array.from(services, ([service, serviceCosts]) => ({ service, ...sumCosts(serviceCosts) })),
    }
  }).toSorted((left, right) => compareStrings(left.day, right.day))
}

/** Sums amounts by currency. */
export function sumMoney(prices: readonly Price[]): Price[] {
  const sums = new Map<string, number>()
  for (const { currency, amount } of prices) sums.set(currency, (sums.get(currency) ?? 0) + amount)
  return Array.from(sums, ([currency, amount]) => ({ amount, currency }))
}
