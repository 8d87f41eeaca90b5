import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Caller } from '../access.ts'
import { presentSharing } from '../sharing/present.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'

/** A cluster with the latest version of its definition. */
export function presentCluster(cluster: StoredCluster, definition: ClusterDefinition): Cluster {
  const { id, name, version, coordinator, createdAt, updatedAt } = cluster
  return {
    id,
    name,
    version,
    definition,
    coordinator,
    createdAt: wireTime(createdAt),
    updatedAt: wireTime(updatedAt),
  }
}

/** Converts clusters to an account's view, in the given order. Only owners and co-administrators see their agents. */
export async function presentClusters(
  read: Repositories,
  caller: Caller,
  clusters: readonly StoredCluster[],
): Promise<Cluster[]> {
  const definitions = new Map((await read.clusters.definitionsOf(clusters)).map((one) => [one.clusterId, one.content]))
  const sharing = await presentSharing(read, caller, clusters)
  const foreign = clusters.filter(({ ownerId }) => ownerId !== caller.accountId)
  const owners = new Map<string, string | undefined>()
  for (const { id, ownerId } of foreign) {
    if (!(await read.clusters.administratorsOf(id)).includes(caller.accountId)) continue
    owners.set(id, (await read.accounts.loginsOf([ownerId])).get(ownerId))
  }
  return clusters.flatMap((cluster): Cluster[] => {
    const [definition, shared] = [definitions.get(cluster.id), sharing.get(cluster.id)]
    const owner = owners.get(cluster.id)
    if (definition !== undefined && owner !== undefined) {
      return [{ ...presentCluster(cluster, definition), owner, right: 'edit', isAdministered: true }]
    }
    // Another request may have deleted or unshared it in the meantime.
    if (definition === undefined || shared === undefined) return []
    const shown = cluster.ownerId === caller.accountId ? definition : withAgentsOf(definition, [])
    return [{ ...presentCluster(cluster, shown), ...shared }]
  })
}

/** Replaces the agents of each cloud in a definition with those of the same-named cloud in `known`, if any. */
export function withAgentsOf(definition: ClusterDefinition, known: ClusterDefinition['clouds']): ClusterDefinition {
  const clouds = definition.clouds.map(({ agents: _, ...cloud }) => {
    const { agents } = known.find(({ name }) => name === cloud.name) ?? {}
    return agents === undefined ? cloud : { ...cloud, agents }
  })
  return { ...definition, clouds }
}
