import type { CountOverride } from '@muster/clusters/planning/machine-targets.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { lazy, Suspense } from 'react'
import { Loading } from '../shell/loading.tsx'
import { QueryView } from '../shell/query-view.tsx'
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
  if (planned !== undefined) {
    return (
      <Suspense fallback={<Loading what="plan" />}>
        <DeployPlan cluster={cluster} counts={planned} onClose={() => onPlan(undefined)} />
      </Suspense>
    )
  }
  return (
    <QueryView query={deployment} what="machines">
      {(data) =>
        data === null ? (
          <NotDeployed onPlan={() => onPlan([])} />
        ) : (
          <DeploymentView cluster={cluster} deployment={data} receivedAt={deployment.dataUpdatedAt} onPlan={onPlan} />
        )
      }
    </QueryView>
  )
}
