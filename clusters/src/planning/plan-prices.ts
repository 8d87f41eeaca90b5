import type { DeploymentPlan, PlannedMachines } from './plan-deployment.ts'
import { sumOf } from './spread-machines.ts'

/** What planned machines cost in one hour. Spot machines without a price count as ordinary ones: they cost no more. */
export function pricesOf(machines: readonly PlannedMachines[]): Pick<DeploymentPlan, 'prices' | 'unpriced'> {
  const parts = machines.flatMap(({ flavor, count, spot }) => {
    const cheaper = flavor?.spotPrice === undefined ? 0 : (spot?.count ?? 0)
    return [
      { price: flavor?.spotPrice, count: cheaper },
      { price: flavor?.price, count: count - cheaper },
    ]
  })
  const amounts = new Map<string, number>()
  for (const { price, count } of parts) {
    if (price === undefined || count === 0) continue
    amounts.set(price.currency, (amounts.get(price.currency) ?? 0) + price.amount * count)
  }
  return {
    prices: Array.from(amounts, ([currency, amount]) => ({ currency, amount })),
    unpriced: sumOf(parts.filter(({ price }) => price === undefined)),
  }
}
