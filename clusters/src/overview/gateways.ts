import type { Cloud, CloudGateway } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ClusterSpending } from '@muster/protocol/wire/clusters/overview.ts'
import { hourlyCost } from '../costs/cost-ceiling.ts'

/** A gateway with its cloud. */
export type NamedGateway = CloudGateway & { readonly cloud: Cloud }

/** The gateways of these clouds, or only those that a cluster needs: in its clouds, and the one with the coordinator. */
export function gatewaysFor(clouds: readonly Cloud[], cluster?: Pick<Cluster, 'definition'>): readonly NamedGateway[] {
  const peers = cluster?.definition.clouds.flatMap(({ agents = [] }) => agents.map(({ peer }) => peer))
  return clouds
    .flatMap((cloud) => (cloud.gateway === undefined ? [] : { ...cloud.gateway, cloud }))
    .filter(({ cloud, hasCoordinator }) => hasCoordinator || (peers?.includes(cloud.peer ?? '') ?? true))
}

/** Adds gateways to a cluster's current and highest cost. */
export function withGatewayCosts(spending: ClusterSpending, gateways: readonly CloudGateway[]): ClusterSpending {
  const add = (own: ClusterSpending['now']) => {
    const all = [...own.prices, ...gateways.map((gateway) => gateway.hourlyCost)]
    const { prices, unpriced } = hourlyCost(all.map((price) => ({ price, count: 1 })))
    return { prices: [...prices], unpriced: own.unpriced + unpriced }
  }
  return { ...spending, now: add(spending.now), ...(spending.ceiling && { ceiling: add(spending.ceiling) }) }
}
