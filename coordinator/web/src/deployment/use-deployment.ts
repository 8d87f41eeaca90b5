import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { deploymentQuery } from '../api/deployment-queries.ts'

/**
 * Returns a cluster's deployment, or null if it was never deployed. Deploying adds agents to the definition, so no
 * request is needed without them.
 */
export function useDeployment({ id, definition }: Cluster) {
  const hasAgents = definition.clouds.some(({ agents = [] }) => agents.length > 0)
  return useQuery({ ...deploymentQuery(id), enabled: hasAgents, ...(hasAgents ? {} : { placeholderData: null }) })
}
