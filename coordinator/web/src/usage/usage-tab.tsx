import { Stack } from '@mantine/core'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { statusQuery } from '../api/deployment-queries.ts'
import { useDeployment } from '../deployment/use-deployment.ts'
import { ClusterCosts } from './cluster-costs.tsx'
import { ExplainMachines } from './explain-machines.tsx'
import { UsageGraph } from './usage-graph.tsx'

/** The Usage tab: a cluster's scaling status, history and costs. */
export function UsageTab({ cluster }: { readonly cluster: Cluster }) {
  const { data: deployment } = useDeployment(cluster)
  const { data: status } = useQuery(statusQuery(cluster.id))
  return (
    <Stack gap="lg">
      {deployment?.state === 'running' && status !== undefined && (
        <ExplainMachines status={status} definition={cluster.definition} deployment={deployment} />
      )}
      <UsageGraph cluster={cluster} />
      <ClusterCosts clusterId={cluster.id} />
    </Stack>
  )
}
