import type { Price } from '@muster/protocol/wire/clouds.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { type Place, priceOf } from './place.ts'

/** What the machines of an account that are gone have cost in one month. */
export interface Spending {
  /** Such as `2026-01`, in UTC. */
  readonly month: string
  /** By currency. */
  readonly sums: Readonly<Record<string, number>>
}

/** By id of the account. */
export type SpendingByAccount = ReadonlyMap<string, Spending>

const HOUR_MS = 60 * 60_000

/** Adds what a machine has cost, whose instance has just gone. */
export function addCost(spending: SpendingByAccount, account: string, place: Place, now: number): SpendingByAccount {
  const cost = costOf(place, now)
  if (cost === undefined) return spending
  const month = monthOf(now)
  return new Map(spending).set(account, { month, sums: withCost(sumsIn(month, spending.get(account)), cost) })
}

/** What machines have cost this month, those that exist included, by currency. */
export function moneySpent(spending: Iterable<Spending>, places: Iterable<Place>, now: number): readonly Price[] {
  const month = monthOf(now)
  const former = Array.from(spending, (one) => Object.entries(sumsIn(month, one))).flat()
  const costs = [
    ...former.map(([currency, amount]) => ({ currency, amount })),
    ...Array.from(places, (place) => costOf(place, now)).filter((cost) => cost !== undefined),
  ]
  return Object.entries(costs.reduce(withCost, {})).map(([currency, amount]) => ({ currency, amount }))
}

/** Clouds count from the request on; a machine that they did not make costs nothing. */
function costOf(place: Place, now: number): Price | undefined {
  const { instance, askedAt } = place
  const price = priceOf(place)
  if (instance === undefined || askedAt === undefined || price === undefined) return undefined
  const hours = Math.max(0, now - Math.max(askedAt, Date.parse(`${monthOf(now)}-01T00:00:00Z`))) / HOUR_MS
  return { amount: hours * price.amount, currency: price.currency }
}

function withCost(sums: Spending['sums'], { amount, currency }: Price): Spending['sums'] {
  return { ...sums, [currency]: (sums[currency] ?? 0) + amount }
}

function sumsIn(month: string, spending: Spending | undefined): Spending['sums'] {
  return spending?.month === month ? spending.sums : {}
}

function monthOf(now: number): string {
  return isoTime(now).slice(0, 7)
}
