import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { deploymentQuery } from '../api/deployment-queries.ts'

/**
 * Returns a cluster's deployment, or null if it was never deployed. Deploying adds agents to the definition, so a first
 * version without them needs no request. A later version may have been saved without the agents of a running one.
 */
export function useDeployment({ id, version, definition }: Cluster) {
  const mayBeDeployed = version > 1 || definition.clouds.some(({ agents = [] }) => agents.length > 0)
  return useQuery({
    ...deploymentQuery(id),
    enabled: mayBeDeployed,
    ...(mayBeDeployed ? {} : { placeholderData: null }),
  })
}
