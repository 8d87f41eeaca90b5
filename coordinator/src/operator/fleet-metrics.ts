import { budgetUsed, firstDayOf } from '@muster/clusters/costs/budget.ts'
import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import type { DeployedCloud } from '@muster/protocol/wire/clusters/deployments.ts'
import { STATES } from '@muster/protocol/wire/clusters/status.ts'
import { yieldToEventLoop } from '@muster/runtime/async/yield-to-event-loop.ts'
import { Counter, Gauge, Registry } from 'prom-client'
import { type Activity, APPLY_OUTCOMES, LAUNCH_OUTCOMES } from '../activity.ts'
import { presentAdminCloud, presentAdminMachine } from '../administration/present.ts'
import { readDeployment } from '../clusters/deployment/present.ts'
import { readStatus } from '../clusters/read-status.ts'
import type { Parts } from '../parts.ts'
import { eachRow } from '../store/each-row.ts'

/** Maximum currencies per cluster and metric. Agents choose them, so they could otherwise add series without limit. */
const MAX_CURRENCIES = 4

type FleetMetrics = ReturnType<typeof defineMetrics>
type ClusterLabels = Readonly<Record<'cluster' | 'owner', string>>

function defineMetrics(registry: Registry) {
  const options = (name: string, help: string, labelNames: string[]) => ({
    name: `muster_${name}`,
    help,
    labelNames,
    registers: [registry],
  })
  const gauge = (name: string, help: string, ...labels: string[]) => new Gauge(options(name, help, labels))
  const ofCloud = (name: string, help: string) => gauge(`cloud_${name}`, help, 'cloud', 'owner')
  const ofCluster = (name: string, help: string, ...labels: string[]) =>
    gauge(`cluster_${name}`, help, 'cluster', 'owner', ...labels)
  return {
    launches: new Counter(options('launches_total', 'Finished machine launches', ['outcome'])),
    applies: new Counter(options('applies_total', 'Finished context applies', ['kind', 'outcome'])),
    paired: gauge('paired_machines', 'Paired machines by state', 'state'),
    omitted: gauge('omitted_resources', 'Clusters and clouds beyond the limit, which have no metrics', 'kind'),
    cloudUp: ofCloud('up', 'Whether the cloud agent is online'),
    cloudProblems: ofCloud('problems', 'Problems that the cloud agent reports'),
    state: ofCluster('state', '1 for the current state of the cluster', 'state'),
    stale: ofCluster('stale', 'Whether current values are withheld because a cloud agent is offline'),
    machines: ofCluster('machines', 'Machines by state', 'state'),
    conditions: ofCluster('machine_conditions', 'Machines that have a condition, such as launch-failed', 'condition'),
    desired: ofCluster('desired_machines', 'Desired number of machines'),
    jobs: ofCluster('queue_jobs', 'Running and pending jobs', 'state'),
    demand: ofCluster('queue_demand_machines', 'Machines that the pending jobs would fill'),
    hourlyCost: ofCluster('hourly_cost', 'Estimated hourly price of the existing machines', 'currency'),
    monthCost: ofCluster('month_cost', 'Estimated cost reported so far in this calendar month (UTC)', 'currency'),
    budget: ofCluster('budget_used_ratio', 'Share of the budget reported as used in its current period'),
  }
}

/**
 * Renders the metrics of all accounts' clouds, clusters and machines from the store, so every replica has the same
 * values. Each call starts with an empty registry, so nothing outlives its source.
 *
 * @throws if the store is unavailable
 */
export async function renderFleetMetrics(parts: Parts): Promise<string> {
  const { administration } = parts.store.read
  const registry = new Registry()
  const metrics = defineMetrics(registry)
  await collectActivity(parts, metrics)
  await collectClouds(parts, metrics)
  for await (const machine of eachRow((page) => administration.machines(false, page))) {
    const { isOnline, state } = presentAdminMachine(machine, parts.clock.now())
    metrics.paired.inc({ state: isOnline ? state : 'offline' })
  }
  const clusters = await administration.deployedClusters()
  const { monitoredResources } = parts.limits
  metrics.omitted.set({ kind: 'cluster' }, Math.max(0, clusters.length - monitoredResources))
  for (const labels of clusters.slice(0, monitoredResources)) {
    await collectCluster(parts, metrics, labels)
    await collectSpending(parts, metrics, labels)
    // SQLite's queries block the event loop.
    await yieldToEventLoop()
  }
  return registry.metrics()
}

async function collectActivity({ store }: Parts, { launches, applies }: FleetMetrics): Promise<void> {
  const countOf = (activity: Activity) => store.read.metricCounters.value(activity)
  for (const outcome of LAUNCH_OUTCOMES) launches.inc({ outcome }, await countOf(`launch:${outcome}`))
  for (const kind of ['cluster', 'paired'] as const) {
    for (const outcome of APPLY_OUTCOMES) applies.inc({ kind, outcome }, await countOf(`apply:${kind}:${outcome}`))
  }
}

async function collectClouds({ store, clock, limits }: Parts, metrics: FleetMetrics): Promise<void> {
  const clouds = await Array.fromAsync(eachRow(store.read.clouds.listAll), (cloud) =>
    presentAdminCloud(cloud, clock.now()),
  )
  // Oldest first, so that new clouds cannot displace the monitored ones.
  const enrolled = clouds.filter(({ state }) => state !== 'unenrolled').reverse()
  metrics.omitted.set({ kind: 'cloud' }, Math.max(0, enrolled.length - limits.monitoredResources))
  for (const { id: cloud, owner, state, problems } of enrolled.slice(0, limits.monitoredResources)) {
    metrics.cloudUp.set({ cloud, owner }, Number(state !== 'offline'))
    if (problems !== undefined) metrics.cloudProblems.set({ cloud, owner }, problems.length)
  }
}

async function collectCluster(parts: Parts, metrics: FleetMetrics, labels: ClusterLabels): Promise<void> {
  const { read } = parts.store
  const cluster = await read.clusters.byId(labels.cluster)
  const deployment = await readDeployment(read, labels.cluster, parts.clock.now())
  const status = cluster && (await readStatus(parts, cluster, { accountId: cluster.ownerId }, deployment))
  if (deployment === undefined || status === undefined) return
  metrics.state.set({ ...labels, state: status.state }, 1)
  const active = deployment.clouds.filter(({ ending }) => ending === undefined || ending === 'waiting')
  const isStale = active.some(({ isOnline }) => !isOnline)
  metrics.stale.set(labels, Number(isStale))
  // A sum over the remaining clouds would look like a scale-down.
  if (isStale) return
  for (const state of STATES) metrics.machines.set({ ...labels, state }, status.counts[state] ?? 0)
  metrics.desired.set(
    labels,
    status.services.reduce((sum, { desired }) => sum + desired, 0),
  )
  collectReports(metrics, labels, active)
}

function collectReports(metrics: FleetMetrics, labels: ClusterLabels, reports: readonly DeployedCloud[]): void {
  for (const { conditions = [] } of reports.flatMap(({ machines }) => machines)) {
    for (const condition of new Set(conditions.map(({ type }) => type)))
      metrics.conditions.inc({ ...labels, condition })
  }
  addPrices(
    metrics.hourlyCost,
    labels,
    reports.flatMap(({ use }) => use?.hourly ?? []),
  )
  // Each agent reports the queue of the whole cluster.
  const demands = reports.flatMap(({ use }) => use?.demand ?? [])
  if (demands.length > 0) metrics.demand.set(labels, Math.max(...demands))
  const jobs = reports.flatMap(({ queue }) => queue ?? []).find(({ staleSince }) => staleSince === undefined)?.jobs
  for (const state of ['running', 'pending'] as const) {
    if (jobs?.[state] !== undefined) metrics.jobs.set({ ...labels, state }, jobs[state])
  }
}

async function collectSpending(
  { store: { read }, clock }: Parts,
  metrics: FleetMetrics,
  labels: ClusterLabels,
): Promise<void> {
  const now = clock.now()
  const days = await read.clusterCosts.since(labels.cluster, firstDayOf({ per: 'month' }, now))
  addPrices(
    metrics.monthCost,
    labels,
    days.flatMap(({ services }) => services.flatMap(({ money }) => money)),
  )
  const budget = (await read.clusters.activeDefinition(labels.cluster))?.content.budget
  if (budget === undefined) return
  const limit = budget.coreHours ?? budget.amount ?? 0
  metrics.budget.set(labels, limit === 0 ? 1 : budgetUsed(budget, days, now) / limit)
}

function addPrices(gauge: Gauge, labels: ClusterLabels, prices: readonly Price[]): void {
  const currencies = [...new Set(prices.map(({ currency }) => currency))].slice(0, MAX_CURRENCIES)
  for (const { currency, amount } of prices)
    if (currencies.includes(currency)) gauge.inc({ ...labels, currency }, amount)
}
