import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { type UseQueryResult, useQuery } from '@tanstack/react-query'
import { api } from '../api/api.ts'
import { cloudsQuery } from '../api/cloud-queries.ts'

/** The clouds that a cluster can be deployed to: the account's, or for a co-administrator those that the owner chose. */
export function useUsableClouds({ id, owner }: Cluster): UseQueryResult<readonly Cloud[]> {
  const own = useQuery({ ...cloudsQuery, enabled: owner === undefined })
  const chosen = useQuery({
    queryKey: ['clusters', 'clouds', id],
    queryFn: ({ signal }) => api.clusters.clouds(id, { signal }),
    enabled: owner !== undefined,
  })
  return owner === undefined ? own : chosen
}
