import type { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import { useQuery } from '@tanstack/react-query'
import { api } from '../api/api.ts'
import { EventList } from '../deployment/cluster-log.tsx'

/** Number of events loaded for each cluster, whose whole log can have megabytes. */
const EVENTS_PER_CLUSTER = 20

/** The newest events of several clusters in one list. */
export function RecentEvents({ clusters }: { readonly clusters: readonly ClusterOverview[] }) {
  const log = useQuery({
    queryKey: ['clusters', 'recent-events', clusters.map(({ clusterId }) => clusterId).toSorted()],
    queryFn: async ({ signal }) => {
      const logs = clusters.map(async ({ clusterId, name }) => {
        const entries = await api.clusters.log(clusterId, { after: 0, last: EVENTS_PER_CLUSTER, signal })
        return entries.map((entry) => ({ ...entry, cluster: name }))
      })
      return (await Promise.all(logs)).flat()
    },
  })
  return <EventList log={log} title="Recent events" initialCount={5} />
}
