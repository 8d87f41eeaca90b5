import { sumDays } from '@muster/clusters/costs/cost-sums.ts'
import { type DayCosts, MAX_COSTED_DAYS, type ServiceCosts } from '@muster/protocol/wire/costs.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Ledger } from './ledger.ts'
import { type Place, priceOf } from './place.ts'

/** What the machines of clusters that are gone have taken, by cluster and day; the oldest days are dropped. */
export type CostsByCluster = ReadonlyMap<string, readonly DayCosts[]>

const DAY_MS = 86_400_000
/** What machines have cost grows all the time, and each change is told to the coordinator. */
const TELL_EVERY_MS = 10 * 60_000
const HOUR_S = 3600

/** The moment up to which costs are told now. */
export function toldUntil(now: number): number {
  return now - (now % TELL_EVERY_MS)
}

/** Adds the whole life of a machine, whose instance has just gone. */
export function addMachine(costs: CostsByCluster, place: Place, now: number): CostsByCluster {
  return withDays(costs, place.cluster, costsOfMachines([place], now), now)
}

/** Adds time in which workers had no job. @param idleMs - of all machines of a service together */
export function addIdleTime(
  costs: CostsByCluster,
  cluster: string,
  idleMs: ReadonlyMap<string, number>,
  now: number,
): CostsByCluster {
  const services = Array.from(idleMs, ([service, ms]) => ({
    ...{ service, seconds: 0, unpricedSeconds: 0, money: [] },
    idleSeconds: Math.round(ms / 1000),
  }))
  return withDays(costs, cluster, [{ day: dayOf(now), services }], now)
}

/** What a cluster has taken on each day, with the machines that it has now. @param places - of the cluster */
export function clusterCosts(
  { costs }: Pick<Ledger, 'costs'>,
  cluster: string,
  places: readonly Place[],
  now: number,
): readonly DayCosts[] {
  const former = costs.get(cluster) ?? []
  return newest([...former, ...costsOfMachines(places, now)], now)
}

function withDays(costs: CostsByCluster, cluster: string, days: readonly DayCosts[], now: number): CostsByCluster {
  return days.length === 0 ? costs : new Map(costs).set(cluster, newest([...(costs.get(cluster) ?? []), ...days], now))
}

function newest(days: readonly DayCosts[], now: number): readonly DayCosts[] {
  const first = dayOf(firstMoment(now))
  return sumDays(days.filter(({ day }) => day >= first))
}

/**
 * Costs of machines until now, by day. Clouds count from the request on; a machine that they did not make costs nothing.
 * Machines of one kind are added before they become records: there may be thousands, and this is asked for at each change.
 */
function costsOfMachines(places: readonly Place[], now: number): readonly DayCosts[] {
  const first = firstMoment(now)
  const kinds = Map.groupBy(places, (place) => `${place.slot.service} ${JSON.stringify(priceOf(place))}`)
  return Array.from(kinds.values(), (same) => {
    const msByDay = new Map<number, number>()
    for (const { instance, askedAt } of same) {
      if (instance === undefined || askedAt === undefined) continue
      for (let from = Math.max(askedAt, first); from < now; from = nextDay(from)) {
        const day = nextDay(from) - DAY_MS
        msByDay.set(day, (msByDay.get(day) ?? 0) + Math.min(now, nextDay(from)) - from)
      }
    }
    return Array.from(msByDay, ([day, ms]) => ({
      day: dayOf(day),
      services: same.slice(0, 1).map((one) => costsOfTime(one, ms)),
    }))
  }).flat()
}

function costsOfTime(place: Place, ms: number): ServiceCosts {
  const { service } = place.slot
  const price = priceOf(place)
  const seconds = Math.round(ms / 1000)
  const money = price === undefined ? [] : [{ ...price, amount: (seconds / HOUR_S) * price.amount }]
  return { service, seconds, idleSeconds: 0, unpricedSeconds: price === undefined ? seconds : 0, money }
}

/** Begin of the first day that is counted. */
function firstMoment(now: number): number {
  return nextDay(now) - MAX_COSTED_DAYS * DAY_MS
}

function nextDay(time: number): number {
  return (Math.floor(time / DAY_MS) + 1) * DAY_MS
}

function dayOf(time: number): string {
  return isoTime(time).slice(0, 10)
}
