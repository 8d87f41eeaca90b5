import { Button } from '@mantine/core'
import type { ClusterMachines } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { IconPlugConnected, IconPlus } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { clusterMachinesQuery } from '../api/deployment-queries.ts'
import { contextsQuery, machinesQuery, usableContextsQuery } from '../api/queries.ts'
import { ContextTable } from '../contexts/context-table.tsx'
import { DashboardSection } from '../dashboard/dashboard-section.tsx'
import { NextSteps } from '../dashboard/next-steps.tsx'
import { ClusterSummary } from '../machines/cluster-machine-list.tsx'
import { needsAttention } from '../machines/machine-state.tsx'
import { MachineTable } from '../machines/machine-table.tsx'
import { SharedMachines } from '../machines/shared-machine-table.tsx'
import { Page } from '../shell/page.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { UnlessStale } from '../status/unless-stale.tsx'

/** Number of rows in each dashboard card. */
const SHOWN = 5

/** Sorts machines that need attention first, because the list may be truncated. */
function byAttention(left: Machine, right: Machine): number {
  return Number(needsAttention(right)) - Number(needsAttention(left))
}

function readyLast(left: ClusterMachines, right: ClusterMachines): number {
  return Number(left.status.state === 'ready') - Number(right.status.state === 'ready')
}

/** `/` */
export function DashboardPage() {
  const contexts = useQuery(contextsQuery)
  const machines = useQuery(machinesQuery)
  const clusters = useQuery(clusterMachinesQuery)
  const hasNoMachines = machines.data?.length === 0 && clusters.data?.length === 0
  // Shared and market contexts also count for a first machine.
  const usable = useQuery(usableContextsQuery)
  const isNew = usable.data?.length === 0 || hasNoMachines
  return (
    <Page
      title="Dashboard"
      lead={isNew ? 'Set up your first machine in three steps.' : undefined}
      actions={
        !isNew && (
          <>
            <Button
              variant="default"
              leftSection={<IconPlus size={18} />}
              renderRoot={(props) => <Link to="/contexts/new" {...props} />}
            >
              New context
            </Button>
            <Button
              leftSection={<IconPlugConnected size={18} />}
              renderRoot={(props) => <Link to="/pair" {...props} />}
            >
              Pair a machine
            </Button>
          </>
        )
      }
    >
      {isNew && <NextSteps hasContexts={(usable.data?.length ?? 0) > 0} hasMachines={!hasNoMachines} />}
      <QueryView query={machines} what="machines">
        {(all) =>
          all.length > 0 && (
            <DashboardSection title="Machines" to="/machines">
              <MachineTable machines={all.toSorted(byAttention).slice(0, SHOWN)} />
            </DashboardSection>
          )
        }
      </QueryView>
      <SharedMachines />
      <QueryView query={clusters} what="cluster machines">
        {(all) =>
          all.length > 0 && (
            <DashboardSection title="Clusters" to="/clusters">
              <UnlessStale receivedAt={clusters.dataUpdatedAt}>
                {all
                  .toSorted(readyLast)
                  .slice(0, SHOWN)
                  .map((cluster) => (
                    <ClusterSummary key={cluster.clusterId} {...cluster} />
                  ))}
              </UnlessStale>
            </DashboardSection>
          )
        }
      </QueryView>
      <QueryView query={contexts} what="contexts">
        {(all) =>
          all.length > 0 && (
            <DashboardSection title="Contexts" to="/contexts">
              <ContextTable contexts={all.slice(0, SHOWN)} />
            </DashboardSection>
          )
        }
      </QueryView>
    </Page>
  )
}
