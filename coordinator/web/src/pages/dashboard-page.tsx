import { Button } from '@mantine/core'
import { gatewaysFor } from '@muster/clusters/overview/gateways.ts'
import type { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { IconPlugConnected, IconPlus } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { lazy, Suspense, use } from 'react'
import { cloudsQuery } from '../api/cloud-queries.ts'
import { overviewsQuery } from '../api/deployment-queries.ts'
import { ConnectionContext } from '../api/live-updates.ts'
import { machinesQuery, usableContextsQuery } from '../api/queries.ts'
import { cloudAttention, clusterAttention, machineAttention } from '../dashboard/attention.ts'
import { AttentionList } from '../dashboard/attention-list.tsx'
import { ClusterRow, ClusterTotals } from '../dashboard/cluster-cards.tsx'
import { DashboardSection } from '../dashboard/dashboard-section.tsx'
import { NextSteps } from '../dashboard/next-steps.tsx'
import { needsAttention } from '../machines/machine-state.tsx'
import { MachineTable } from '../machines/machine-table.tsx'

import { GatewaySection } from '../overview/gateways.tsx'

import { Page } from '../shell/page.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { UnlessStale } from '../status/unless-stale.tsx'

/** Loaded lazily to keep the first page small. */
const EventList = lazy(async () => ({ default: (await import('../deployment/cluster-log.tsx')).EventList }))

/** Number of rows in each dashboard card. */
const SHOWN = 5

/** Sorts machines that need attention first, because the list may be truncated. */
function byAttention(left: Machine, right: Machine): number {
  return Number(needsAttention(right)) - Number(needsAttention(left))
}

/** Clusters that are not ready come first, and those without machines last. */
function rankOf({ isActive, status }: ClusterOverview): number {
  return isActive ? Number(status.state === 'ready' || status.state === 'asleep') : 2
}

/** `/` */
export function DashboardPage() {
  const machines = useQuery(machinesQuery)
  const clusters = useQuery(overviewsQuery)
  const { data: clouds = [] } = useQuery(cloudsQuery)
  const shownClusters = (clusters.data ?? []).toSorted((left, right) => rankOf(left) - rankOf(right)).slice(0, SHOWN)
  const isDisconnected = use(ConnectionContext) === 'lost'
  const hasNoMachines = machines.data?.length === 0 && clusters.data?.length === 0
  // Shared and market contexts also count for a first machine.
  const usable = useQuery(usableContextsQuery)
  const isNew = hasNoMachines || (usable.data?.length === 0 && clusters.data?.length === 0)
  return (
    <Page
      title="Dashboard"
      lead={isNew ? 'Set up your first machine in three steps, or launch a whole cluster.' : undefined}
      actions={
        <>
          {!isNew && (
            <Button
              variant="default"
              leftSection={<IconPlugConnected size={18} />}
              renderRoot={(props) => <Link to="/pair" {...props} />}
            >
              Pair a machine
            </Button>
          )}
          <Button leftSection={<IconPlus size={18} />} renderRoot={(props) => <Link to="/clusters/new" {...props} />}>
            New cluster
          </Button>
        </>
      }
    >
      <AttentionList
        items={[
          ...(clusters.data ?? []).flatMap((cluster) => clusterAttention(cluster, clusters.dataUpdatedAt)),
          ...clouds.flatMap(cloudAttention),
          ...(machines.data ?? []).flatMap(machineAttention),
        ]}
      />
      <QueryView query={clusters} what="clusters">
        {(all) =>
          all.length > 0 && (
            <UnlessStale receivedAt={clusters.dataUpdatedAt}>
              <ClusterTotals clusters={all} />
              <DashboardSection title="Clusters" to="/clusters">
                {shownClusters.map((cluster) => (
                  <ClusterRow key={cluster.clusterId} cluster={cluster} />
                ))}
              </DashboardSection>
            </UnlessStale>
          )
        }
      </QueryView>
      <GatewaySection gateways={gatewaysFor(clouds)} />
      {isNew && <NextSteps hasContexts={(usable.data?.length ?? 0) > 0} hasMachines={!hasNoMachines} />}
      <QueryView query={machines} what="machines">
        {(all) =>
          all.length > 0 && (
            <DashboardSection title="Machines" to="/machines">
              <div data-stale={isDisconnected || undefined}>
                <MachineTable machines={all.toSorted(byAttention).slice(0, SHOWN)} />
              </div>
            </DashboardSection>
          )
        }
      </QueryView>
      <Suspense>
        {shownClusters.length > 0 && <EventList clusters={shownClusters} title="Recent events" initialCount={5} />}
      </Suspense>
    </Page>
  )
}
