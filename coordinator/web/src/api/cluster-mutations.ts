import {
  authorizeMachine,
  findUnsignedVersion,
  revokeMember,
  signVersion,
  type UnsignedVersion,
} from '@muster/clusters/deploy/hand-joined.ts'
import { rememberUsers } from '@muster/clusters/deploy/inherited-users.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import type {
  Cluster,
  ClusterDefinition,
  NewCluster,
  NewClusterMachine,
} from '@muster/protocol/wire/clusters/clusters.ts'
import { type QueryClient, useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { ensureOwner } from '../orders/owner-query.ts'
import { api } from './api.ts'
import { clusterQuery } from './queries.ts'

/** Creates a cluster with version 1 of its definition. */
export function useCreateCluster() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (cluster: NewCluster) => api.clusters.create(cluster),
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
  /** The definition that the editor was opened with. */
  readonly original: ClusterDefinition
}

/**
 * Saves a new version of the definition. Fails with `precondition-failed` if someone else saved one in the meantime.
 * If the owner has edited the version that her hand-joined machines follow, her changes are signed too.
 */
export function useDefineCluster(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: async ({ definition, etag, original }: SaveDefinitionInput) => {
      const changed = await api.clusters.define(id, definition, etag)
      // The version is saved even if it cannot be signed. The cluster's page then offers to apply it.
      await signOwnEdit(client, { ...changed.value, id, definition }, original).catch(() => undefined)
      return changed
    },
    onSuccess: (changed) => {
      client.setQueryData(clusterQuery(id).queryKey, changed)
      return client.invalidateQueries({ queryKey: ['clusters'] })
    },
  })
}

async function signOwnEdit(queries: QueryClient, saved: Cluster, original: ClusterDefinition): Promise<void> {
  if (saved.owner !== undefined) return
  const { client } = await ensureOwner(queries)
  const unsigned = await findUnsignedVersion(client, saved, {})
  if (unsigned !== undefined && isSameJson(unsigned.current.active?.definition, original)) {
    await signVersion(client, unsigned, { now: Date.now() })
  }
}

async function rememberUsersOf(queries: QueryClient, id: string): Promise<void> {
  const [owner, cluster] = await Promise.all([ensureOwner(queries), queries.ensureQueryData(clusterQuery(id))])
  await rememberUsers(owner.client, cluster.value, {})
}

/** Deletes a cluster without affecting its machines. */
export function useDeleteCluster(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: async (etag: string) => {
      // A browser without keys must still be able to delete a cluster. The next plan then says that its users are unknown.
      await rememberUsersOf(client, id).catch(() => undefined)
      await api.clusters.remove(id, etag)
    },
    onSuccess: () => {
      client.removeQueries({ queryKey: ['clusters', 'one', id] })
      client.removeQueries({ queryKey: ['clusters', 'mesh', id] })
      return client.invalidateQueries({ queryKey: ['clusters', 'list'] })
    },
  })
}

/** The saved definition of a cluster that is not deployed, if its members do not follow it yet; otherwise null. */
export function useUnsignedVersion(cluster: Cluster) {
  const client = useQueryClient()
  return useQuery({
    queryKey: ['clusters', 'unsigned', cluster.id, cluster.version],
    queryFn: async ({ signal }) =>
      (await findUnsignedVersion((await ensureOwner(client)).client, cluster, { signal })) ?? null,
  })
}

/** Signs a saved definition whose changes the page has shown. */
export function useSignVersion() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: async (unsigned: UnsignedVersion) =>
      await signVersion((await ensureOwner(client)).client, unsigned, { now: Date.now() }),
    onSettled: () => client.invalidateQueries({ queryKey: ['clusters'] }),
  })
}

/** Authorizes one machine to join. @param unsigned - signed first; the page must have shown its changes */
export function useAuthorizeMachine(cluster: Cluster, unsigned: UnsignedVersion | null | undefined) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: async (machine: NewClusterMachine) => {
      const owner = await ensureOwner(client)
      if (unsigned) await signVersion(owner.client, unsigned, { now: Date.now() })
      return await authorizeMachine(owner.client, cluster, machine, { now: Date.now() })
    },
    // Do not keep the token in the cache after the dialog closes.
    gcTime: 0,
    onSettled: () => client.invalidateQueries({ queryKey: ['clusters'] }),
  })
}

/** Revokes a member. */
export function useRevokeMember(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: async (peer: string) => {
      const [owner, cluster] = await Promise.all([ensureOwner(client), client.ensureQueryData(clusterQuery(id))])
      await revokeMember(owner.client, cluster.value, peer, { now: Date.now() })
    },
    onSuccess: () => client.invalidateQueries({ queryKey: ['clusters'] }),
  })
}
