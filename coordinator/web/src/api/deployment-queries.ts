import { ApiError } from '@muster/protocol/api/api-error.ts'
import { LOG_ENTRIES } from '@muster/protocol/api/endpoints/clusters.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { ClusterLogEntry, Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { type QueryClient, queryOptions } from '@tanstack/react-query'
import { api } from './api.ts'

/** Status and machines of all clusters that have machines or should have, sorted by cluster name. */
export const clusterMachinesQuery = queryOptions({
  queryKey: ['clusters', 'machines'],
  queryFn: async ({ signal }) => {
    const clusters = await allItems((page) => api.clusters.machines(page), { signal })
    return clusters
      .filter(({ machines, status }) => machines.length > 0 || status.state !== 'stopped')
      .toSorted((a, b) => a.name.localeCompare(b.name))
  },
  // Poll, because these machines change without events.
  refetchInterval: 15_000,
})

/** The overviews of all clusters. */
export const overviewsQuery = queryOptions({
  queryKey: ['clusters', 'overviews'],
  queryFn: ({ signal }) => allItems((page) => api.clusters.overviews(page), { signal }),
  refetchInterval: 15_000,
})

/** A cluster's health, ssh command, jobs, costs and machines. */
export function overviewQuery(clusterId: string) {
  return queryOptions({
    queryKey: ['clusters', 'status', clusterId, 'overview'],
    queryFn: ({ signal }) => api.clusters.overview(clusterId, { signal }),
    refetchInterval: 10_000,
  })
}

/** The status of a cluster and its machines. */
export function statusQuery(clusterId: string) {
  return queryOptions({
    queryKey: ['clusters', 'status', clusterId],
    queryFn: ({ signal }) => api.clusters.status(clusterId, { signal }),
    // Poll, because a status also changes as time passes.
    refetchInterval: 10_000,
  })
}

/** A cluster's deployment in each cloud, or null if it was never deployed. */
export function deploymentQuery(clusterId: string) {
  return queryOptions({
    queryKey: ['clusters', 'deployment', clusterId],
    queryFn: async ({ signal }): Promise<Deployment | null> => {
      try {
        return await api.clusters.deployment(clusterId, { signal })
      } catch (error) {
        if (error instanceof ApiError && error.code === 'not-deployed') return null
        throw error
      }
    },
    refetchInterval: 15_000,
  })
}

/** Caches the result of a change. A fetch in progress is restarted, because its older response would overwrite it. */
export function cacheDeployment(client: QueryClient, clusterId: string, deployment: Deployment | null): void {
  const { queryKey } = deploymentQuery(clusterId)
  client.setQueryData(queryKey, deployment)
  void client.invalidateQueries({ queryKey: statusQuery(clusterId).queryKey })
  if (client.isFetching({ queryKey }) > 0) void client.refetchQueries({ queryKey })
}

/** Which events a page shows. */
export interface EventFilter {
  readonly count: number
  readonly problemsOnly: boolean
  readonly machine?: string
}

/** Loads a cluster's newest events that pass a filter, oldest first. Its whole log can have megabytes. */
export async function fetchEvents(clusterId: string, { count, ...filter }: EventFilter, signal: AbortSignal) {
  const entries: ClusterLogEntry[] = []
  while (entries.length < count) {
    const last = Math.min(LOG_ENTRIES, count - entries.length)
    const before = entries[0] && { before: entries[0].number }
    const older = await api.clusters.log(clusterId, { ...filter, ...before, after: 0, last, signal })
    entries.unshift(...older)
    if (older.length < last) break
  }
  return entries
}

/** Machine hours and cost since a date in UTC, by cloud. Agents report them every ten minutes. */
export function clusterCostsQuery(clusterId: string, since: string) {
  return queryOptions({
    queryKey: ['clusters', 'costs', clusterId, since],
    queryFn: ({ signal }) => api.clusters.costs(clusterId, { since, signal }),
    refetchInterval: 600_000,
  })
}

/** History of a cluster's running, desired and needed machine counts in each cloud. */
export function clusterHistoryQuery(clusterId: string, hours: number) {
  return queryOptions({
    queryKey: ['clusters', 'history', clusterId, hours],
    queryFn: ({ signal }) => api.clusters.history(clusterId, { hours, signal }),
    refetchInterval: 60_000,
  })
}
