import { DAY_MS, HOUR_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { Cloud, CloudGateway } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import type { CloudDayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import type { ClusterSpending } from '@muster/protocol/wire/clusters/overview.ts'
import { firstDayOf } from '../costs/budget.ts'
import { type HourlyCost, hourlyCost } from '../costs/cost-ceiling.ts'
import { sumCosts, sumMoney } from '../costs/cost-sums.ts'

/** A gateway with its cloud. */
export type NamedGateway = CloudGateway & { readonly cloud: Cloud }

/** The gateways of these clouds, or only those that a cluster needs: in its clouds, and the one with the coordinator. */
export function gatewaysFor(clouds: readonly Cloud[], cluster?: Pick<Cluster, 'definition'>): readonly NamedGateway[] {
  const peers = cluster?.definition.clouds.flatMap(({ agents = [] }) => agents.map(({ peer }) => peer))
  return clouds
    .flatMap((cloud) => (cloud.gateway === undefined ? [] : { ...cloud.gateway, cloud }))
    .filter(({ cloud, hasCoordinator }) => hasCoordinator || (peers?.includes(cloud.peer ?? '') ?? true))
}

/** What gateways cost per hour. */
export function gatewayRate(gateways: readonly CloudGateway[]): HourlyCost {
  return hourlyCost(gateways.map(({ hourlyCost: price, cpus }) => ({ price, cpus, count: 1 })))
}

/** The daily costs of gateways, each of which has run since its cloud was added. @param since - a date in UTC */
export function gatewayDays(gateways: readonly NamedGateway[], since: string, now: number): readonly CloudDayCosts[] {
  const days: CloudDayCosts[] = []
  for (const { cloud, hourlyCost: price, cpus = 1 } of gateways) {
    const start = Math.max(Date.parse(since), Date.parse(cloud.createdAt))
    for (let midnight = start - (start % DAY_MS); Math.max(midnight, start) < now; midnight += DAY_MS) {
      const ms = Math.min(now, midnight + DAY_MS) - Math.max(midnight, start)
      const seconds = Math.round(ms / 1000)
      const times = {
        seconds,
        coreSeconds: seconds * cpus,
        idleSeconds: 0,
        unpricedSeconds: price ? 0 : seconds * cpus,
      }
      const money = price === undefined ? [] : [{ ...price, amount: (price.amount * ms) / HOUR_MS }]
      const day = new Date(midnight).toISOString().slice(0, 10)
      days.push({ cloud: cloud.name, day, services: [{ service: 'gateway', ...times, money }] })
    }
  }
  return days
}

/** Adds gateways to the current, highest and monthly cost. Clusters can share one, so it counts toward no budget. */
export function withGatewayCosts(
  spending: ClusterSpending,
  gateways: readonly NamedGateway[],
  now: number,
): ClusterSpending {
  const rate = gatewayRate(gateways)
  const add = (own: HourlyCost) => ({
    prices: sumMoney([...own.prices, ...rate.prices]),
    unpriced: own.unpriced + rate.unpriced,
  })
  // In steps of a minute, or `status --watch` would see a change at every poll.
  const days = gatewayDays(gateways, firstDayOf({ per: 'month' }, now), now - (now % MINUTE_MS))
  const { money, seconds, unpricedSeconds } = sumCosts([
    { ...spending.month, idleSeconds: 0 },
    ...days.flatMap(({ services }) => services),
  ])
  const month = { money, seconds, unpricedSeconds }
  return { ...spending, month, now: add(spending.now), ...(spending.ceiling && { ceiling: add(spending.ceiling) }) }
}
