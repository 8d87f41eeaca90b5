import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { deploymentQuery } from '../api/deployment-queries.ts'

/** What a cluster has in each cloud; null before it was deployed, which fills the agents into its definition. */
export function useDeployment({ id, definition }: Cluster) {
  const hasAgents = definition.clouds.some(({ agents = [] }) => agents.length > 0)
  return useQuery({ ...deploymentQuery(id), enabled: hasAgents, ...(hasAgents ? {} : { placeholderData: null }) })
}
