import { Text } from '@mantine/core'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { meshQuery } from '../api/queries.ts'
import { type Column, RowTable } from '../shell/row-table.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import { countStatuses } from './members/member-list.ts'
import { StatusCountsText } from './members/status-counts.tsx'

/** Maximum number of clusters whose member counts the list fetches. The rest show counts only on their own pages. */
const MAX_COUNTED = 20
const COUNT_INTERVAL_MS = 15_000

/** Table of clusters with member counts. */
export function ClusterTable({ clusters }: { readonly clusters: readonly Cluster[] }) {
  const counted = new Set(clusters.slice(0, MAX_COUNTED))
  const columns: readonly Column<Cluster>[] = [
    { label: 'Name', isPlain: true, cell: (cluster) => <ClusterName cluster={cluster} /> },
    { label: 'Services', cell: ({ definition }) => <Names of={definition.services} /> },
    { label: 'Clouds', cell: ({ definition }) => <Names of={definition.clouds} /> },
    {
      label: 'Members',
      isPlain: true,
      cell: (cluster) => <MemberCounts id={cluster.id} isCounted={counted.has(cluster)} />,
    },
    { label: 'Updated', cell: (cluster) => <AgeText at={cluster.updatedAt} /> },
  ]
  return <RowTable label="Clusters" columns={columns} rows={clusters} keyOf={({ id }) => id} />
}

/** Shows a link to a cluster and its definition version. */
export function ClusterName({ cluster }: { readonly cluster: Cluster }) {
  return (
    <div>
      <Link to="/clusters/$id" params={{ id: cluster.id }} search={{}} className="row-link breakable">
        {cluster.name}
      </Link>
      <Text size="xs" c="dimmed">
        definition version {cluster.version}
      </Text>
    </div>
  )
}

function MemberCounts({ id, isCounted }: { readonly id: string; readonly isCounted: boolean }) {
  const mesh = useQuery({ ...meshQuery(id), enabled: isCounted, refetchInterval: COUNT_INTERVAL_MS, retry: false })
  if (mesh.data === undefined || mesh.data.phase !== 'member') {
    const label = !isCounted ? 'see cluster page' : mesh.isPending ? '…' : 'unavailable'
    return (
      <Text size="sm" c="dimmed">
        {label}
      </Text>
    )
  }
  return <StatusCountsText counts={countStatuses(mesh.data.members)} />
}

function Names({ of: things }: { readonly of: readonly { readonly name: string }[] }) {
  return <span className="breakable">{things.map(({ name }) => name).join(', ')}</span>
}
