import type { CloudCatalog, Price } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ClusterMachine, ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import type { DeployedCloud, DeployedMachines, Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import type {
  CloudOverview,
  ClusterOverview,
  ClusterSpending,
  MachineActivity,
} from '@muster/protocol/wire/clusters/overview.ts'
import type { UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { budgetUsed, firstDayOf } from '../costs/budget.ts'
import { costCeiling, highestPrice, hourlyCost, mostCpus } from '../costs/cost-ceiling.ts'
import { sumCosts, sumMoney } from '../costs/cost-sums.ts'
import { rentedClouds } from '../definition/own-machines.ts'
import { findQueueService } from '../definition/scalable-services.ts'
import { volumesOfCluster } from '../operations/volumes.ts'
import { userNameOf } from '../planning/plan-users.ts'
import { withExtras } from '../planning/total-costs.ts'
import { findLogins, formatLogin, isSimulated, SIMULATED_MACHINES } from '../status/logins.ts'
import { findUnresponsiveHead, machineActivity, RESPONSIVE } from '../status/machine-details.ts'
import { formatLink, networkStatus } from '../status/network-status.ts'
import { type LinkedMember, listMeshLinks } from './mesh-links.ts'

/** Everything that an overview is computed from. */
export interface OverviewInput {
  readonly clusterId: string
  /** As commands accept it. */
  readonly name: string
  /** The definition that is deployed. */
  readonly definition: ClusterDefinition
  readonly deployment: Deployment | undefined
  readonly status: ClusterStatus
  /** The costs in all clouds, at least since the first of the month. */
  readonly days: readonly DayCosts[]
  /** The catalogs that are known, by their clouds' names in the definition. */
  readonly catalogs: ReadonlyMap<string, CloudCatalog>
  /** The cluster's users. Undefined if they are not known. */
  readonly users: readonly Pick<UserAccount, 'name'>[] | undefined
  /** The members of its mesh. @default none are known */
  readonly members?: readonly LinkedMember[] | undefined
  /** The Muster login of whoever is looking. */
  readonly viewer: string | undefined
  /** Epoch milliseconds. */
  readonly now: number
}

/** Summarizes a cluster. Its page, the dashboard and `muster status` all display this result. */
export function clusterOverview(input: OverviewInput): ClusterOverview {
  const { clusterId, name, definition, deployment } = input
  const { machines, services: _services, ...status } = input.status
  const jobs = jobsOf(input)
  const clouds = cloudsOf(input)
  return {
    clusterId,
    name,
    status,
    isActive: machines.length > 0 || (deployment !== undefined && deployment.state !== 'ended'),
    hasQueue: findQueueService(definition.services) !== undefined,
    ...withoutUndefined({ login: loginOf(input), jobs }),
    spending: spendingOf(input, clouds),
    clouds,
    paths: pathsOf(input, clouds),
    meshLinks: listMeshLinks(
      clouds.map((cloud) => cloud.name),
      input.members ?? [],
      machines,
    ),
  }
}

function offlineSince({ isOnline, seenAt }: DeployedCloud, { changedAt }: Deployment): string | undefined {
  return isOnline ? undefined : (seenAt ?? changedAt)
}

/** The head sends the same counts to every agent, so any current report will do. */
function jobsOf({ definition, deployment, status, now }: OverviewInput): ClusterOverview['jobs'] {
  if (deployment?.state !== 'running') return undefined
  const downSince = findUnresponsiveHead(definition.services, status.machines)?.since
  const reports = deployment.clouds.flatMap((cloud) => {
    if (cloud.queue === undefined) return []
    const staleSince = cloud.queue.staleSince ?? offlineSince(cloud, deployment) ?? downSince
    const { jobs, list, usage, notices } = cloud.queue
    // A head that sleeps into the next month leaves its last report behind.
    const isThisMonth = `${usage?.month}-01` === firstDayOf({ per: 'month' }, now)
    return [{ ...jobs, ...withoutUndefined({ list, notices, usage: isThisMonth ? usage : undefined, staleSince }) }]
  })
  const timeOf = (staleSince?: string) => (staleSince === undefined ? Number.MAX_SAFE_INTEGER : Date.parse(staleSince))
  return reports.toSorted((left, right) => timeOf(right.staleSince) - timeOf(left.staleSince))[0]
}

function cloudsOf(input: OverviewInput): CloudOverview[] {
  const { definition, deployment, status } = input
  const byCloud = Map.groupBy(status.machines, ({ cloud }) => cloud)
  const names = new Set([...definition.clouds.map(({ name }) => name), ...byCloud.keys()])
  return Array.from(names, (name) => {
    const cloud = deployment?.clouds.find((one) => one.name === name)
    const staleSince = cloud && deployment && offlineSince(cloud, deployment)
    const activityOf = ({ state, details }: ClusterMachine): MachineActivity =>
      staleSince !== undefined ? 'unknown' : machineActivity(state, details)
    const machines = (byCloud.get(name) ?? []).map((machine) => ({
      name: machine.name,
      service: machine.service,
      generation: machine.generation,
      activity: activityOf(machine),
    }))
    const hourly = machines.length === 0 || cloud === undefined ? [] : hourlyCostOf(cloud, input)
    return { name, ...withoutUndefined({ staleSince }), hourly, machines }
  })
}

/** An agent reports only the prices of the flavors. Disks and addresses are added as in the plan. */
function hourlyCostOf({ name, use, machines }: DeployedCloud, input: OverviewInput): Price[] {
  if (use === undefined || use.hourly.length === 0) return []
  const extras = (input.deployment?.machines ?? [])
    .filter(({ cloud }) => cloud === name)
    .map((entry) => ({
      price: pricesOf(entry, input).extras,
      count: machines.filter(({ service, phase }) => service === entry.service && phase !== 'pending').length,
    }))
  return sumMoney([...use.hourly, ...hourlyCost(extras).prices])
}

/** The highest hourly price and the most cores of one machine, and the part of the price for its disk and address. */
function pricesOf(entry: DeployedMachines, { definition, catalogs }: Pick<OverviewInput, 'definition' | 'catalogs'>) {
  const catalog = catalogs.get(entry.cloud)
  const plain = {
    service: entry.service,
    flavor: catalog?.flavors.find(({ id }) => id === entry.flavor),
    fallbackFlavors: catalog?.flavors.filter(({ id }) => entry.fallbackFlavors?.includes(id)) ?? [],
    image: catalog?.images.find(({ id }) => id === entry.image),
  }
  const { flavor, fallbackFlavors } = withExtras(plain, definition, catalog)
  const extras = flavor?.price && { ...flavor.price, amount: flavor.price.amount - (plain.flavor?.price?.amount ?? 0) }
  return {
    price: highestPrice(flavor, fallbackFlavors),
    extras,
    cpus: mostCpus(flavor, fallbackFlavors),
    plannedCpus: flavor?.cpus,
  }
}

function spendingOf(
  { definition, deployment, days, catalogs, now }: OverviewInput,
  clouds: readonly CloudOverview[],
): ClusterSpending {
  const isRunning = deployment?.state === 'running'
  const priced = (deployment?.machines ?? []).map((entry) => ({
    ...entry,
    ...pricesOf(entry, { definition, catalogs }),
  }))
  const unpriced = rentedClouds(deployment?.clouds ?? []).flatMap(({ name, use, machines }) => {
    const running = machines.filter(({ phase, condition }) => phase !== 'pending' && condition?.type !== 'stopped')
    return running.flatMap(({ service, details }) => {
      const { price, plannedCpus = 1 } = priced.find((entry) => entry.cloud === name && entry.service === service) ?? {}
      const isPriced = (use?.hourly.length ?? 0) > 0 && (price !== undefined || !catalogs.has(name))
      // It may have been launched with a fallback flavor.
      return isPriced ? [] : (details?.size?.cpus ?? plannedCpus)
    })
  })
  const current = {
    prices: sumMoney(clouds.flatMap(({ hourly }) => hourly)),
    unpriced: unpriced.reduce((sum, cpus) => sum + cpus, 0),
  }
  const ceiling = isRunning ? costCeiling(definition, priced) : current
  const firstDay = firstDayOf({ per: 'month' }, now)
  const { money, seconds, unpricedSeconds } = sumCosts(
    days.flatMap(({ day, services }) => (day >= firstDay ? services : [])),
  )
  const limit = isRunning ? definition.budget : undefined
  const silences = clouds.flatMap(({ staleSince, machines }) => (machines.length === 0 ? [] : (staleSince ?? [])))
  return {
    now: current,
    month: { money, seconds, unpricedSeconds },
    volumes: sumMoney(volumesOfCluster(deployment ?? { clouds: [] }).flatMap(({ price }) => price ?? [])),
    ...withoutUndefined({
      ceiling: ceiling && { ...ceiling, prices: [...ceiling.prices] },
      budget: limit && { limit, used: budgetUsed(limit, days, now) },
      staleSince: silences.toSorted()[0],
    }),
  }
}

function loginOf(input: OverviewInput): ClusterOverview['login'] {
  const { definition, deployment, status, users } = input
  const [login] = deployment === undefined ? [] : findLogins(definition, deployment)
  const isForPool = definition.services.some(({ demand }) => demand?.source === 'htcondor-pool')
  if (login === undefined || (isForPool && !users?.length)) return undefined
  if (isSimulated(login)) {
    const hasSlurm = definition.services.some(({ demand }) => demand?.source === 'slurm')
    const command = hasSlurm ? 'muster run -- bash' : `muster status ${input.name}`
    return { command, machine: login.name, caveat: SIMULATED_MACHINES }
  }
  const { state = 'starting' } = status.machines.findLast(({ name }) => name === login.name) ?? {}
  const caveats = [
    state === 'asleep' && 'This wakes the cluster, which can take a few minutes.',
    !RESPONSIVE.includes(state) && `${login.name} ${state === 'failed' ? 'has' : 'is'} ${state}, so this may not work.`,
    users?.length === 0 && 'The cluster has no users yet.',
    !login.isPublic && 'This address is reachable only from inside its cloud.',
  ]
  const caveat = caveats.find((text) => text !== false)
  return { command: formatLogin(login, userOf(input)), machine: login.name, ...withoutUndefined({ caveat }) }
}

/** The viewer's own user, or else a placeholder: any other user may be somebody else. */
function userOf({ users = [], viewer }: OverviewInput): string {
  const own = users.find(({ name }) => viewer !== undefined && name === userNameOf(viewer))
  return own?.name ?? 'USER'
}

function pathsOf(
  { definition, deployment }: OverviewInput,
  clouds: readonly CloudOverview[],
): ClusterOverview['paths'] {
  const { links } = networkStatus(definition, deployment)
  return clouds.flatMap(({ name: from }, index) =>
    clouds.slice(index + 1).flatMap(({ name: to }) => {
      // The links of one pair are sorted from best to worst.
      const worst = links.findLast((link) => link.clouds.includes(from) && link.clouds.includes(to))
      if (worst === undefined) return []
      const { path, latency } = formatLink(worst)
      return [{ from, to, path: worst.path, description: worst.latencyMs === undefined ? path : `${path}, ${latency}` }]
    }),
  )
}
