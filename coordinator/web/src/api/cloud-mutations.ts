import type { Cloud, EnrollmentToken } from '@muster/protocol/wire/cloud-agents.ts'
import { type QueryClient, useMutation, useQueryClient } from '@tanstack/react-query'
import { api } from './api.ts'
import { cloudQuery } from './cloud-queries.ts'

/** Makes a cloud known. The answer has the token of its agent. */
export function useAddCloud() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (name: string) => api.clouds.create({ name }),
    // A token lives with the dialog, not in the memory of the pages.
    gcTime: 0,
    onSuccess: ({ cloud }: EnrollmentToken) => takeCloud(client, cloud),
  })
}

/** Makes a new token for a cloud; the agent that was there is no longer believed. */
export function useRenewToken(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: () => api.clouds.renewToken(id),
    gcTime: 0,
    onSuccess: ({ cloud }: EnrollmentToken) => takeCloud(client, cloud),
  })
}

/** Switches a cloud on or off. */
export function useSwitchCloud(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (isEnabled: boolean) => api.clouds.change(id, { isEnabled }),
    onSuccess: (cloud) => takeCloud(client, cloud),
  })
}

/** Removes a cloud; code `cloud-in-use` while a cluster may have machines there. */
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

/** Gives back a cloud that somebody else shares; code `cloud-in-use` while own clusters may have machines there. */
export function useGiveCloudBack(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: () => api.clouds.giveBack(id),
    onSuccess: () => client.invalidateQueries({ queryKey: ['clouds'] }),
  })
}

/** Says no to somebody who offers a cloud to take over. */
export function useDeclineCloudOffer(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: () => api.clouds.declineTransfer(id),
    onSuccess: () => client.invalidateQueries({ queryKey: ['clouds'] }),
  })
}

function takeCloud(client: QueryClient, cloud: Cloud): Promise<void> {
  client.setQueryData(cloudQuery(cloud.id).queryKey, cloud)
  return client.invalidateQueries({ queryKey: ['clouds', 'list'] })
}
