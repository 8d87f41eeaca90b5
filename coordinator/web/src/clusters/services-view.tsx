import { Alert, Stack } from '@mantine/core'
import type { ClusterMesh } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { IconClockPause } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { meshQuery } from '../api/queries.ts'
import { QueryView } from '../shell/query-view.tsx'
import { useNow } from '../shell/time/use-now.ts'
import { findStaleness } from './members/freshness.ts'
import { ServiceList } from './members/service-list.tsx'

interface ServicesViewProps {
  readonly cluster: Cluster
}

/** Shows a cluster's services as the coordinator sees them in the mesh. */
export function ServicesView({ cluster }: ServicesViewProps) {
  const mesh = useQuery(meshQuery(cluster.id))
  return (
    <QueryView query={mesh} what="mesh">
      {(data) => <LiveServices cluster={cluster} mesh={data} receivedAt={mesh.dataUpdatedAt} />}
    </QueryView>
  )
}

interface LiveServicesProps extends ServicesViewProps {
  readonly mesh: ClusterMesh
  readonly receivedAt: number
}

/** Shows live mesh data, grayed out when stale. */
function LiveServices({ cluster, mesh, receivedAt }: LiveServicesProps) {
  const now = useNow(1_000)
  const staleness = findStaleness(mesh.phase, receivedAt, now)
  const isStale = staleness !== undefined
  return (
    <Stack gap="md">
      {staleness !== undefined && (
        <Alert color="yellow" variant="light" icon={<IconClockPause />} title={staleness.title} role="status">
          {staleness.detail}
        </Alert>
      )}
      <div data-stale={isStale || undefined}>
        <ServiceList definition={cluster.definition} mesh={mesh} receivedAt={receivedAt} />
      </div>
    </Stack>
  )
}
