import type { Budget, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { budgetForecast, budgetMismatch, formatBudget } from '../costs/budget.ts'
import type { DeploymentPlan, PlannedMachines } from './plan-deployment.ts'
import { sumOf } from './spread-machines.ts'

/** Describes how a budget affects a planned cluster, including workers that would only be launched later. */
export function planBudget(
  budget: Budget,
  services: readonly ClusterService[],
  { machines, prices }: Pick<DeploymentPlan, 'machines' | 'prices'>,
): string {
  const scalable = services.filter(({ kind }) => kind === 'scalable').map(({ name }) => name)
  const workers = machines.filter(({ service, flavor }) => scalable.includes(service) && flavor !== undefined)
  // Compare the reason too: an unreachable cloud also has no prices in the plan, but may well have them.
  const barred = workers.filter(({ flavor, reason }) => reason && reason === budgetMismatch(budget, flavor?.price))
  const why = `no price in ${budget.currency} is known`
  if (barred.length > 0 && barred.length === workers.length) {
    return `${formatBudget(budget)}, so no worker can be launched: ${why} for them. A machineHours budget works in all clouds`
  }
  const present = machines.filter(({ count }) => count > 0)
  const isUncounted =
    present.length > 0 && present.every(({ flavor }) => budgetMismatch(budget, flavor?.price) !== undefined)
  const forecast = isUncounted
    ? `${formatBudget(budget)}, which cannot be applied to these machines: ${why} for them`
    : budgetForecast(budget, prices, sumOf(machines))
  if (barred.length === 0) return forecast
  const locations = barred.map(({ service, cloud }) => `${service} in ${cloud}`).join(', ')
  return `${forecast}. Never launched, because ${why}: ${locations}`
}

/**
 * The total hourly price of the planned machines. Spot instances without a spot price count at the on-demand price,
 * which is an upper bound.
 */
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
