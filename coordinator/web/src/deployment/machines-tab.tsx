import { Paper, Stack, Title } from '@mantine/core'
import type { CountOverride } from '@muster/clusters/planning/machine-targets.ts'
import type { ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { lazy, Suspense } from 'react'
import { statusQuery } from '../api/deployment-queries.ts'
import { LinkNotice } from '../orders/link-notice.tsx'
import { Loading } from '../shell/loading.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { MachineStatusTable } from '../status/machine-status-table.tsx'
import { DeploymentView } from './deployment-view.tsx'
import { NotDeployed } from './not-deployed.tsx'
import { useDeployment } from './use-deployment.ts'

/** Loaded lazily because it pulls in the encryption code, which viewing does not need. */
const DeployPlan = lazy(async () => ({ default: (await import('./plan/deploy-plan.tsx')).DeployPlan }))

interface MachinesTabProps {
  readonly cluster: Cluster
  /** Machine count overrides for the plan under review. Undefined when no plan is open. */
  readonly planned: readonly CountOverride[] | undefined
  readonly onPlan: (counts: readonly CountOverride[] | undefined) => void
}

/** The Machines tab: a cluster's cloud machines, or the plan for changing them. */
export function MachinesTab({ cluster, planned, onPlan }: MachinesTabProps) {
  const deployment = useDeployment(cluster)
  const status = useQuery(statusQuery(cluster.id))
  if (planned !== undefined) {
    return (
      <Suspense fallback={<Loading what="plan" />}>
        <DeployPlan cluster={cluster} counts={planned} onClose={() => onPlan(undefined)} />
      </Suspense>
    )
  }
  return (
    <QueryView query={deployment} what="machines">
      {(data) => (
        <QueryView query={status} what="status">
          {(current) => (
            <Stack gap="lg">
              {data !== null && <LinkNotice />}
              <ManualMachines machines={current.machines} />
              {data === null ? (
                <NotDeployed cluster={cluster} onPlan={() => onPlan([])} />
              ) : (
                <DeploymentView cluster={cluster} deployment={data} status={current} onPlan={onPlan} />
              )}
            </Stack>
          )}
        </QueryView>
      )}
    </QueryView>
  )
}

function ManualMachines({ machines }: Pick<ClusterStatus, 'machines'>) {
  const manual = machines.filter(({ isManual }) => isManual)
  if (manual.length === 0) return null
  return (
    <Paper component="section" withBorder p="md" aria-label="Joined manually">
      <Stack gap="sm">
        <Title order={2}>Joined manually</Title>
        <MachineStatusTable label="Machines joined manually" machines={manual} />
      </Stack>
    </Paper>
  )
}
