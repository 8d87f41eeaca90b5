import type { Price } from '@muster/protocol/wire/clouds.ts'
import type { Budget } from '@muster/protocol/wire/clusters.ts'
import type { DayCosts } from '@muster/protocol/wire/costs.ts'
import { describePrice } from '../planning/offer-words.ts'
import { sumCosts } from './cost-sums.ts'
import { hoursWords } from './cost-words.ts'

/** Part of a budget from which on people are warned. */
const WARNED_FROM = 0.8
const HOUR_S = 3600
/** The longest month counts. */
const HOURS_IN = { day: 24, month: 31 * 24 } as const

/** `open` most of it is left · `near` its end is near · `spent` no workers are started */
export type BudgetLevel = 'open' | 'near' | 'spent'

/** First day of the present day or month, in UTC. @param now - epoch milliseconds */
export function firstDayOf({ per }: Pick<Budget, 'per'>, now: number): string {
  const today = new Date(now).toISOString().slice(0, 10)
  return per === 'day' ? today : `${today.slice(0, 7)}-01`
}

/** How much of a budget is used, in its own unit. @param days - of all clouds, at least those since `firstDayOf` */
export function budgetUsed(budget: Budget, days: readonly DayCosts[], now: number): number {
  const first = firstDayOf(budget, now)
  const { seconds, money } = sumCosts(days.flatMap(({ day, services }) => (day >= first ? services : [])))
  if (budget.machineHours !== undefined) return seconds / HOUR_S
  return money.find(({ currency }) => currency === budget.currency)?.amount ?? 0
}

/** How far a budget is. */
export function budgetLevel(budget: Budget, used: number): BudgetLevel {
  const limit = budget.machineHours ?? budget.amount ?? 0
  if (used >= limit) return 'spent'
  return used >= limit * WARNED_FROM ? 'near' : 'open'
}

/** `50.00 EUR a day`, `500 machine hours a month` */
export function describeBudget(budget: Budget): string {
  return `${amountWords(budget, budget.machineHours ?? budget.amount ?? 0)} a ${budget.per}`
}

/** What a budget means for a cluster now, for people. */
export function budgetWords(budget: Budget, used: number, now: number): string {
  const whole = describeBudget(budget)
  switch (budgetLevel(budget, used)) {
    case 'open':
      return `${amountWords(budget, used)} of ${whole} are used`
    case 'near':
      return `${amountWords(budget, used)} of ${whole} are used; once all is spent, no workers are started`
    case 'spent':
      return `the cluster's budget of ${whole} is spent; workers are started again from ${nextPeriod(budget, now)} on`
  }
}

/** The same, always with the amount that is used: machines that run go on taking from a budget that is spent. */
export function budgetUseWords(budget: Budget, used: number, now: number): string {
  if (budgetLevel(budget, used) !== 'spent') return budgetWords(budget, used, now)
  return `${amountWords(budget, used)} of ${describeBudget(budget)} are used; workers are started again from ${nextPeriod(budget, now)} on`
}

/** What planned machines take of a budget. @param prices - of all of them for one hour */
export function budgetForecast(budget: Budget, prices: readonly Price[], machines: number): string {
  const hourly =
    budget.machineHours === undefined ? prices.find(({ currency }) => currency === budget.currency)?.amount : machines
  const whole = describeBudget(budget)
  const hours = (budget.machineHours ?? budget.amount ?? 0) / (hourly ?? 0)
  if (hours >= HOURS_IN[budget.per]) return `${whole}, which is enough for these machines`
  return `${whole}, which these machines use up in ${hoursWords(hours * HOUR_S)}; then no workers are started`
}

/** Why machines of a price do not fit a budget at all; undefined when they can be counted. */
export function unfitForBudget(budget: Budget | undefined, price: Price | undefined): string | undefined {
  if (budget?.currency === undefined || price?.currency === budget.currency) return undefined
  const known = price === undefined ? 'no price is known here' : `prices here are in ${price.currency}`
  return `the cluster's budget is in ${budget.currency}, and ${known}; a budget of machineHours counts all clouds`
}

function amountWords({ machineHours, currency = '' }: Budget, amount: number): string {
  if (machineHours === undefined) return describePrice({ amount, currency })
  return `${amount.toLocaleString('en', { maximumFractionDigits: 1 })} machine hours`
}

function nextPeriod({ per }: Budget, now: number): string {
  const date = new Date(now)
  const [year, month, day] = [date.getUTCFullYear(), date.getUTCMonth(), date.getUTCDate()]
  const next = per === 'day' ? Date.UTC(year, month, day + 1) : Date.UTC(year, month + 1, 1)
  return `${new Date(next).toISOString().slice(0, 10)} 00:00 UTC`
}
