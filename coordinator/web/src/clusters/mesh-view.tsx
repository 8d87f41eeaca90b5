import { Alert, Stack } from '@mantine/core'
import type { ClusterMesh } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { IconClockPause } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { statusQuery } from '../api/deployment-queries.ts'
import { meshQuery } from '../api/queries.ts'
import { QueryView } from '../shell/query-view.tsx'
import { useNow } from '../shell/time/use-now.ts'
import { ClusterMap } from './map/cluster-map.tsx'
import { findStaleness } from './members/freshness.ts'
import { MemberListView } from './members/member-list-view.tsx'
import { MemberPanel } from './members/member-panel.tsx'
import { ServiceList } from './members/service-list.tsx'

interface MeshViewProps {
  readonly cluster: Cluster
  readonly tab: 'mesh' | 'members' | 'services'
}

/** Shows the coordinator's view of the mesh: as a map, by member, or by service. */
export function MeshView({ cluster, tab }: MeshViewProps) {
  const mesh = useQuery(meshQuery(cluster.id))
  return (
    <QueryView query={mesh} what="mesh">
      {(data) => <LiveMesh cluster={cluster} mesh={data} receivedAt={mesh.dataUpdatedAt} tab={tab} />}
    </QueryView>
  )
}

interface LiveMeshProps extends MeshViewProps {
  readonly mesh: ClusterMesh
  readonly receivedAt: number
}

/** Shows live mesh data, grayed out when stale. */
function LiveMesh({ cluster, mesh, receivedAt, tab }: LiveMeshProps) {
  const now = useNow(1_000)
  const [chosen, setChosen] = useState<string>()
  const staleness = findStaleness(mesh.phase, receivedAt, now)
  const isStale = staleness !== undefined
  const { machines = [] } = useQuery(statusQuery(cluster.id)).data ?? {}
  return (
    <Stack gap="md">
      {staleness !== undefined && (
        <Alert color="yellow" variant="light" icon={<IconClockPause />} title={staleness.title} role="status">
          {staleness.detail}
        </Alert>
      )}
      {tab === 'mesh' ? (
        <ClusterMap
          mesh={mesh}
          machines={machines}
          definition={cluster.definition}
          isStale={isStale}
          chosen={chosen}
          onOpen={setChosen}
        />
      ) : (
        <div data-stale={isStale || undefined}>
          {tab === 'members' ? (
            <MemberListView mesh={mesh} machines={machines} receivedAt={receivedAt} onOpen={setChosen} />
          ) : (
            <ServiceList definition={cluster.definition} mesh={mesh} receivedAt={receivedAt} />
          )}
        </div>
      )}
      <MemberPanel
        member={mesh.members.find(({ peer }) => peer === chosen)}
        machine={chosen === undefined ? undefined : machines.find(({ peer }) => peer === chosen)}
        mesh={mesh}
        receivedAt={receivedAt}
        onClose={() => setChosen(undefined)}
      />
    </Stack>
  )
}
