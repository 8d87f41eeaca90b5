import type { Address, InternetGateway, RouteTable, SecurityGroup, Subnet, Vpc } from '@aws-sdk/client-ec2'
import type { Session } from './session.ts'

/** The network resources of an account in one region, whoever created them. */
export interface Inventory {
  readonly vpcs: readonly Vpc[]
  readonly subnets: readonly Subnet[]
  readonly internetGateways: readonly InternetGateway[]
  readonly routeTables: readonly RouteTable[]
  readonly groups: readonly SecurityGroup[]
  readonly addresses: readonly Address[]
}

/** Reads the inventory. Without a page size, EC2 returns each list at once. */
export async function readInventory({ ec2 }: Session): Promise<Inventory> {
  const [{ Vpcs = [] }, { Subnets = [] }, { InternetGateways = [] }, { RouteTables = [] }, groups, addresses] =
    await Promise.all([
      ec2((api, options) => api.describeVpcs({}, options)),
      ec2((api, options) => api.describeSubnets({}, options)),
      ec2((api, options) => api.describeInternetGateways({}, options)),
      ec2((api, options) => api.describeRouteTables({}, options)),
      ec2((api, options) => api.describeSecurityGroups({}, options)),
      ec2((api, options) => api.describeAddresses({}, options)),
    ])
  return {
    vpcs: Vpcs,
    subnets: Subnets,
    internetGateways: InternetGateways,
    routeTables: RouteTables,
    groups: groups.SecurityGroups ?? [],
    addresses: addresses.Addresses ?? [],
  }
}
