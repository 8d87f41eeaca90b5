import type { Cloud, EnrollmentToken } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { type QueryClient, useMutation, useQueryClient } from '@tanstack/react-query'
import { api } from './api.ts'
import { cloudQuery } from './cloud-queries.ts'
import { useChange } from './use-change.ts'

/** Registers a cloud. The response contains the agent's enrollment token. */
export function useAddCloud() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (name: string) => api.clouds.create({ name }),
    // Do not keep the token in the cache after the dialog closes.
    gcTime: 0,
    onSuccess: ({ cloud }: EnrollmentToken) => takeCloud(client, cloud),
  })
}

/** Creates a new enrollment token for a cloud and revokes its current agent. */
export function useRenewToken(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: () => api.clouds.renewToken(id),
    gcTime: 0,
    onSuccess: ({ cloud }: EnrollmentToken) => takeCloud(client, cloud),
  })
}

/** Enables or disables a cloud. */
export function useSwitchCloud(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (isEnabled: boolean) => api.clouds.change(id, { isEnabled }),
    onSuccess: (cloud) => takeCloud(client, cloud),
  })
}

/** Removes a cloud. Fails with `cloud-in-use` while a cluster may have machines there. */
export function useRemoveCloud(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: () => api.clouds.remove(id),
    onSuccess: () => {
      client.removeQueries({ queryKey: ['clouds', 'one', id] })
      client.removeQueries({ queryKey: ['clouds', 'catalog', id] })
      return client.invalidateQueries({ queryKey: ['clouds', 'list'] })
    },
  })
}

/** Gives up access to a shared cloud. Fails with `cloud-in-use` while the user's clusters may have machines there. */
export function useRemoveSharedCloud(id: string) {
  return useChange(['clouds'], () => api.clouds.giveBack(id))
}

function takeCloud(client: QueryClient, cloud: Cloud): Promise<void> {
  client.setQueryData(cloudQuery(cloud.id).queryKey, cloud)
  return client.invalidateQueries({ queryKey: ['clouds', 'list'] })
}
