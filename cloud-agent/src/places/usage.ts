import type { Price } from '@muster/protocol/wire/clouds.ts'
import { type BackoffScope, type Purpose, purposeOf, scopesOf } from './backoffs.ts'
import type { Ledger } from './ledger.ts'
import type { CloudLimits } from './limits.ts'
import { isServing, isSpot, mayExist, type Place } from './place.ts'
import { moneySpent, type Spending } from './spending.ts'

/** What machines take at one moment. */
export interface Share {
  /** Those that may exist; so are the sums of their sizes. */
  readonly machines: number
  readonly cpus: number
  readonly memoryMiB: number
  /** Asked for within the last minute. */
  readonly recent: number
  /** In this month, by currency, with those that are gone. */
  readonly spent: readonly Price[]
}

/** What the machines of an agent take: counted once for all that wait. */
export interface Usage extends Share {
  /** By id of the account that their cluster belongs to. */
  readonly accounts: ReadonlyMap<string, Share>
  /** Requests that wait for an answer. */
  readonly open: number
  /** Scopes in which a machine was asked for and has not joined yet. */
  readonly underWay: ReadonlySet<BackoffScope>
}

export const NOTHING_USED: Share = { machines: 0, cpus: 0, memoryMiB: 0, recent: 0, spent: [] }

const MINUTE_MS = 60_000

/** Counts the machines of all clusters. @param now - epoch milliseconds */
export function usageOf(
  { places, spending }: Pick<Ledger, 'places' | 'spending'>,
  now: number,
  userOf: CloudLimits['userOf'],
): Usage {
  const existing = [...places.values()].filter(mayExist)
  const byAccount = Map.groupBy(existing, ({ cluster }) => userOf(cluster).account)
  const accounts = new Set([...byAccount.keys(), ...spending.keys()])
  const isUnderWay = (place: Place) => isServing(place) && place.phase !== 'joined'
  return {
    ...shareOf(existing, [...spending.values()], now),
    accounts: new Map(
      Array.from(accounts, (account) => {
        const former = spending.get(account)
        return [account, shareOf(byAccount.get(account) ?? [], former === undefined ? [] : [former], now)]
      }),
    ),
    open: existing.filter(({ phase }) => phase === 'asked').length,
    underWay: new Set(existing.filter(isUnderWay).flatMap((place) => scopesOf(toPurpose(place)))),
  }
}

/** The same with one more machine, which is asked for now. */
export function withLaunch(usage: Usage, place: Place, account: string): Usage {
  const own = usage.accounts.get(account) ?? NOTHING_USED
  return {
    ...oneMore(usage, place),
    accounts: new Map(usage.accounts).set(account, oneMore(own, place)),
    open: usage.open + 1,
    underWay: new Set([...usage.underWay, ...scopesOf(toPurpose(place))]),
  }
}

/** For what the machine of a place is. */
export function toPurpose({ cluster, slot, size, market }: Place): Purpose {
  return { service: purposeOf(cluster, slot.service), flavor: size.flavor, isSpot: isSpot({ market }) }
}

function shareOf(places: readonly Place[], former: readonly Spending[], now: number): Share {
  const sum = (amount: (place: Place) => number) => places.reduce((total, place) => total + amount(place), 0)
  return {
    machines: places.length,
    cpus: sum(({ size }) => size.cpus),
    memoryMiB: sum(({ size }) => size.memoryMiB),
    recent: places.filter(({ askedAt }) => askedAt !== undefined && now - askedAt < MINUTE_MS).length,
    spent: moneySpent(former, places, now),
  }
}

function oneMore({ machines, cpus, memoryMiB, recent, spent }: Share, { size }: Place): Share {
  return {
    machines: machines + 1,
    cpus: cpus + size.cpus,
    memoryMiB: memoryMiB + size.memoryMiB,
    recent: recent + 1,
    spent,
  }
}
