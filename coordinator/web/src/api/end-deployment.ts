import { useMutation, useQueryClient } from '@tanstack/react-query'
import { api } from './api.ts'
import { cacheDeployment } from './deployment-queries.ts'

/**
 * Terminates all of a cluster's machines. The argument names the clouds to abandon because their agents are permanently
 * gone.
 */
export function useEndDeployment(clusterId: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (forgotten: readonly string[]) => api.clusters.undeploy(clusterId, forgotten),
    onSuccess: (deployment) => {
      cacheDeployment(client, clusterId, deployment)
      return client.invalidateQueries({ queryKey: ['clusters'] })
    },
  })
}
