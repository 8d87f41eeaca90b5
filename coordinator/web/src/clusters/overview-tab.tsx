import { Anchor, Group, SimpleGrid, Stack, Text } from '@mantine/core'
import {
  formatCeiling,
  formatJobs,
  formatMonth,
  formatRate,
  formatSums,
} from '@muster/clusters/overview/format-overview.ts'
import { withGatewayCosts } from '@muster/clusters/overview/gateways.ts'
import { SIMULATED_MACHINES } from '@muster/clusters/status/logins.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import { Link } from '@tanstack/react-router'
import { ClusterLog } from '../deployment/cluster-log.tsx'
import { BudgetMeter } from '../overview/budget-meter.tsx'
import { CloudPicture } from '../overview/cloud-picture.tsx'
import { GatewaySection, IncludedGateways, useGateways } from '../overview/gateways.tsx'
import { JobSection, QueueNotices, UsageSection } from '../overview/jobs.tsx'
import { Detail, Figure, StatCard } from '../overview/stat-card.tsx'
import { CommandLine } from '../status/status-view.tsx'
import { UsageGraph } from '../usage/usage-graph.tsx'
import { WorkerObstacles } from './worker-obstacles.tsx'

/** The Overview tab: how to log in, the jobs, the costs and the machines, followed by their history. */
export function OverviewTab({ cluster, overview }: { readonly cluster: Cluster; readonly overview: ClusterOverview }) {
  const { login, jobs } = overview
  const gateways = useGateways(cluster)
  const spending = withGatewayCosts(overview.spending, gateways, Date.now())
  return (
    <Stack>
      {jobs !== undefined && <QueueNotices jobs={jobs} />}
      <div className="stat-cards" data-with-command>
        <StatCard title="Connect">
          {login === undefined ? (
            <Text size="sm">No machine to log in to yet</Text>
          ) : (
            <Login name={cluster.name} login={login} isFromUp={gateways.length > 0} />
          )}
          {login !== undefined && login.caveat !== SIMULATED_MACHINES && <RunCommand cluster={cluster} />}
          {login?.caveat !== SIMULATED_MACHINES && (
            <Anchor
              size="xs"
              renderRoot={(props) => <Link from="/clusters/$id" to="." search={{ tab: 'users' }} {...props} />}
            >
              Manage users and keys
            </Anchor>
          )}
        </StatCard>
        <StatCard title="Jobs" staleSince={jobs?.staleSince}>
          {jobs?.running !== undefined && <Figure value={jobs.running} unit="running" />}
          {jobs === undefined ? (
            <Text size="sm">{formatJobs(overview)}</Text>
          ) : (
            <Figure value={jobs.pending} unit="pending" />
          )}
        </StatCard>
        <StatCard title="Cost now" staleSince={spending.staleSince}>
          <Figure value={formatRate(spending.now)} />
          <Text size="sm">{formatCeiling(spending)}</Text>
          {spending.volumes.length > 0 && <Detail>Plus {formatSums(spending.volumes)} a month for volumes</Detail>}
          <IncludedGateways gateways={gateways} />
        </StatCard>
        <StatCard title="This month" staleSince={spending.staleSince}>
          <Figure value={formatMonth(spending)} />
          <BudgetMeter spending={spending} />
        </StatCard>
      </div>
      <CloudPicture clouds={overview.clouds} paths={overview.paths} meshLinks={overview.meshLinks ?? []} />
      {jobs !== undefined && (
        <Group align="flex-start" className="hidden-if-empty">
          <JobSection jobs={jobs} obstacles={<WorkerObstacles cluster={cluster} />} />
          <UsageSection jobs={jobs} />
        </Group>
      )}
      <GatewaySection gateways={gateways} />
      <SimpleGrid cols={{ base: 1, lg: 2 }} style={{ alignItems: 'start' }}>
        <UsageGraph cluster={cluster} />
        <ClusterLog clusterId={cluster.id} title="Recent events" initialCount={6} />
      </SimpleGrid>
    </Stack>
  )
}

interface LoginProps {
  readonly name: string
  readonly login: NonNullable<ClusterOverview['login']>
  readonly isFromUp: boolean
}

/** `muster up` may have generated a key that ssh uses only for the cluster's name. */
function Login({ name, login: { command, machine, caveat }, isFromUp }: LoginProps) {
  const other = isFromUp
    ? `On another computer, with your key: ${command}`
    : `Where you ran “muster up”, use “ssh ${name}”.`
  return (
    <>
      <CommandLine command={isFromUp ? `ssh ${name}` : command} />
      <Detail>{caveat ?? `Logs in to ${machine}. ${other}`}</Detail>
    </>
  )
}

/** `muster run` cannot submit to a custom queue. */
function RunCommand({ cluster: { name, definition } }: { readonly cluster: Cluster }) {
  if (!definition.services.some(({ demand }) => demand !== undefined && demand.source !== 'command')) return null
  return (
    <>
      <CommandLine command={`muster run --cluster ${name} -- COMMAND`} />
      <Detail>Runs a command from your project’s folder as a job, and fetches its results.</Detail>
    </>
  )
}
