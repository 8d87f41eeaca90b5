import { Anchor, Divider, Stack, Text, Title } from '@mantine/core'
import { sumMoney } from '@muster/clusters/costs/cost-sums.ts'
import {
  formatCeiling,
  formatJobs,
  formatMonth,
  formatRate,
  formatSums,
} from '@muster/clusters/overview/format-overview.ts'
import { withGatewayCosts } from '@muster/clusters/overview/gateways.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import { Link } from '@tanstack/react-router'
import { ActivityCounts } from '../overview/activity.tsx'
import { BudgetMeter } from '../overview/budget-meter.tsx'
import { IncludedGateways, useGateways } from '../overview/gateways.tsx'
import { Detail, Figure, StaleNote, StatCard } from '../overview/stat-card.tsx'
import { StatusView } from '../status/status-view.tsx'

/** Sums up the machines, jobs and costs of all clusters. A sum is as stale as its oldest part. */
export function ClusterTotals({ clusters }: { readonly clusters: readonly ClusterOverview[] }) {
  const gateways = useGateways()
  const sum = (pick: (cluster: ClusterOverview) => number | undefined) =>
    clusters.reduce((total, cluster) => total + (pick(cluster) ?? 0), 0)
  const oldest = (part: 'jobs' | 'spending') =>
    clusters.flatMap((cluster) => cluster[part]?.staleSince ?? []).toSorted()[0]
  const machines = clusters.flatMap(({ clouds }) => clouds.flatMap((cloud) => cloud.machines))
  const now = {
    prices: sumMoney(clusters.flatMap(({ spending }) => spending.now.prices)),
    unpriced: sum(({ spending }) => spending.now.unpriced),
  }
  const month = {
    money: sumMoney(clusters.flatMap(({ spending }) => spending.month.money)),
    seconds: sum(({ spending }) => spending.month.seconds),
    unpricedSeconds: sum(({ spending }) => spending.month.unpricedSeconds),
  }
  const volumes = sumMoney(clusters.flatMap(({ spending }) => spending.volumes))
  const total = withGatewayCosts({ now, month, volumes }, gateways, Date.now())
  return (
    <div className="stat-cards">
      <StatCard title="In your clouds" staleSince={oldest('spending')}>
        <Figure value={formatCount(machines.length, 'machine')} />
        <Detail>In {formatCount(clusters.filter(({ isActive }) => isActive).length, 'active cluster')}</Detail>
        {gateways.length > 0 && <Detail>Plus {formatCount(gateways.length, 'gateway')}</Detail>}
      </StatCard>
      <StatCard title="Jobs" staleSince={oldest('jobs')}>
        {clusters.some(({ jobs }) => jobs?.running !== undefined) && (
          <Figure value={sum(({ jobs }) => jobs?.running)} unit="running" />
        )}
        {clusters.some(({ jobs }) => jobs !== undefined) ? (
          <Figure value={sum(({ jobs }) => jobs?.pending)} unit="pending" />
        ) : (
          <Text size="sm">No queue has reported</Text>
        )}
      </StatCard>
      <StatCard title="Cost now" staleSince={oldest('spending')}>
        <Figure value={formatRate(total.now)} />
        {volumes.length > 0 && <Detail>Plus {formatSums(volumes)} a month for volumes</Detail>}
        <IncludedGateways gateways={gateways} />
      </StatCard>
      <StatCard title="This month" staleSince={oldest('spending')}>
        <Figure value={formatMonth(total)} />
        <Detail>Updated every ten minutes. Excludes deleted clusters.</Detail>
      </StatCard>
    </div>
  )
}

/** Shows a cluster's status, jobs, machines and costs in one row. */
export function ClusterRow({ cluster }: { readonly cluster: ClusterOverview }) {
  const { clusterId, name, status, jobs, clouds, spending, isActive } = cluster
  return (
    <>
      <Divider />
      <article className="cluster-row" aria-label={name}>
        <Stack gap={4}>
          <Title order={3} className="breakable">
            <Anchor
              inherit
              renderRoot={(props) => <Link to="/clusters/$id" params={{ id: clusterId }} search={{}} {...props} />}
            >
              {name}
            </Anchor>
          </Title>
          <StatusView status={status} />
        </Stack>
        {isActive && (
          <>
            <Stack gap={4}>
              <Text size="sm" fw={600} c={jobs?.staleSince === undefined ? 'inherit' : 'dimmed'}>
                {jobs && 'Jobs: '}
                {formatJobs(cluster)}
              </Text>
              <StaleNote since={jobs?.staleSince} />
              <ActivityCounts machines={clouds.flatMap(({ machines }) => machines)} />
              <Detail>{clouds.map((cloud) => `${cloud.machines.length} in ${cloud.name}`).join(', ')}</Detail>
            </Stack>
            <Stack gap={4} data-stale={spending.staleSince}>
              <Text size="sm" fw={600} c={spending.staleSince === undefined ? 'inherit' : 'dimmed'}>
                {formatRate(spending.now)}
              </Text>
              <Detail>{formatCeiling(spending)}</Detail>
              <BudgetMeter spending={spending} />
              <StaleNote since={spending.staleSince} />
            </Stack>
          </>
        )}
      </article>
    </>
  )
}
