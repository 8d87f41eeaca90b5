import { recordFileOrigin } from '@muster/clusters/sharing/record-origin.ts'
import type { ClusterDefinition, NewCluster, NewClusterMachine } from '@muster/protocol/wire/clusters/clusters.ts'
import { useMutation, useQueryClient } from '@tanstack/react-query'
import { api } from './api.ts'
import { clusterQuery } from './queries.ts'

/** Input for creating a cluster. */
interface CreateClusterInput {
  readonly cluster: NewCluster
  /** The definition that it is copied from, as `OWNER/NAME@VERSION`. */
  readonly origin?: string | undefined
}

/** Creates a cluster with version 1 of its definition. */
export function useCreateCluster() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: async ({ cluster, origin }: CreateClusterInput) => {
      const created = await api.clusters.create(cluster)
      await recordFileOrigin(api, created.value.id, origin, {})
      return created
    },
    onSuccess: (created) => {
      client.setQueryData(clusterQuery(created.value.id).queryKey, created)
      return client.invalidateQueries({ queryKey: ['clusters', 'list'] })
    },
  })
}

/** Input for saving a new version of a definition. */
interface SaveDefinitionInput {
  readonly definition: ClusterDefinition
  /** ETag of the definition that the edit is based on. */
  readonly etag: string
}

/**
 * Saves a new version of the definition. Fails with `precondition-failed` if someone else saved one in the meantime.
 */
export function useDefineCluster(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: ({ definition, etag }: SaveDefinitionInput) => api.clusters.define(id, definition, etag),
    onSuccess: (changed) => {
      client.setQueryData(clusterQuery(id).queryKey, changed)
      return client.invalidateQueries({ queryKey: ['clusters'] })
    },
  })
}

/** Deletes a cluster without affecting its machines. */
export function useDeleteCluster(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (etag: string) => api.clusters.remove(id, etag),
    onSuccess: () => {
      client.removeQueries({ queryKey: ['clusters', 'one', id] })
      client.removeQueries({ queryKey: ['clusters', 'mesh', id] })
      return client.invalidateQueries({ queryKey: ['clusters', 'list'] })
    },
  })
}

/** Authorizes one machine to join. */
export function useAuthorizeMachine(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (machine: NewClusterMachine) => api.clusters.authorize(id, machine),
    // Do not keep the token in the cache after the dialog closes.
    gcTime: 0,
    onSuccess: () => client.invalidateQueries({ queryKey: ['clusters', 'mesh', id] }),
  })
}

/** Revokes a member. */
export function useRevokeMember(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (peer: string) => api.clusters.revoke(id, peer),
    onSuccess: () => client.invalidateQueries({ queryKey: ['clusters', 'mesh', id] }),
  })
}
