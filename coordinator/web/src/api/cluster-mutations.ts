import { noteFileOrigin } from '@muster/clusters/definition/note-origin.ts'
import type { ClusterDefinition, NewCluster, NewClusterMachine } from '@muster/protocol/wire/clusters.ts'
import { useMutation, useQueryClient } from '@tanstack/react-query'
import { api } from './api.ts'
import { clusterQuery } from './queries.ts'

/** A cluster to make. */
interface DeploymentInput {
  readonly cluster: NewCluster
  /** From which definition it is copied: `OWNER/NAME@VERSION`. */
  readonly origin?: string | undefined
}

/** Makes a cluster with version 1 of its definition. */
export function useCreateCluster() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: async ({ cluster, origin }: DeploymentInput) => {
      const created = await api.clusters.create(cluster)
      await noteFileOrigin(api, created.value.id, origin, {})
      return created
    },
    onSuccess: (created) => {
      client.setQueryData(clusterQuery(created.value.id).queryKey, created)
      return client.invalidateQueries({ queryKey: ['clusters', 'list'] })
    },
  })
}

/** What a further version of a definition is published on top of. */
interface DefinitionWish {
  readonly definition: ClusterDefinition
  /** Validator of the definition that the writer saw. */
  readonly etag: string
}

/** Publishes a further version of the definition; code `precondition-failed` when somebody else did so meanwhile. */
export function useDefineCluster(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: ({ definition, etag }: DefinitionWish) => api.clusters.define(id, definition, etag),
    onSuccess: (changed) => {
      client.setQueryData(clusterQuery(id).queryKey, changed)
      return client.invalidateQueries({ queryKey: ['clusters'] })
    },
  })
}

/** Deletes a cluster; its machines are not touched. */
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

/** Lets one machine join. */
export function useAuthorizeMachine(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (machine: NewClusterMachine) => api.clusters.authorize(id, machine),
    // The answer has a token: it lives with the dialog, not in the memory of the pages.
    gcTime: 0,
    onSuccess: () => client.invalidateQueries({ queryKey: ['clusters', 'mesh', id] }),
  })
}

/** Cuts a member off. */
export function useRevokeMember(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (peer: string) => api.clusters.revoke(id, peer),
    onSuccess: () => client.invalidateQueries({ queryKey: ['clusters', 'mesh', id] }),
  })
}
