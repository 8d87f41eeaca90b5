import type { Budget, ClusterService } from '@muster/protocol/wire/clusters.ts'
import { budgetForecast, describeBudget, unfitForBudget } from '../costs/budget.ts'
import type { DeploymentPlan } from './plan-deployment.ts'
import { sumOf } from './spread-machines.ts'

/** What a budget will do to a planned cluster, in words; also to workers that only come later. */
export function planBudget(
  budget: Budget,
  services: readonly ClusterService[],
  { machines, prices }: Pick<DeploymentPlan, 'machines' | 'prices'>,
): string {
  const scalable = services.filter(({ kind }) => kind === 'scalable').map(({ name }) => name)
  const workers = machines.filter(({ service, flavor }) => scalable.includes(service) && flavor !== undefined)
  // A silent cloud has another reason: it may have prices.
  const barred = workers.filter(({ flavor, reason }) => reason && reason === unfitForBudget(budget, flavor?.price))
  const why = `no price in ${budget.currency} is known`
  if (barred.length > 0 && barred.length === workers.length) {
    return `${describeBudget(budget)}, under which no worker is started: ${why} for them. A budget of machineHours counts all clouds`
  }
  const present = machines.filter(({ count }) => count > 0)
  const isUncounted =
    present.length > 0 && present.every(({ flavor }) => unfitForBudget(budget, flavor?.price) !== undefined)
  const forecast = isUncounted
    ? `${describeBudget(budget)}, which cannot be compared with these machines: ${why} for them`
    : budgetForecast(budget, prices, sumOf(machines))
  if (barred.length === 0) return forecast
  const places = barred.map(({ service, cloud }) => `${service} in ${cloud}`).join(', ')
  return `${forecast}. Never started, since ${why}: ${places}`
}
