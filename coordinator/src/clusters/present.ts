import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { Asker } from '../access.ts'
import { presentSharing } from '../sharing/present.ts'
import type { StoredCluster } from '../store/clusters.ts'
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

/** Clusters as an account sees them, in the given order. Those of others come without the addresses of their agents. */
export async function presentClusters(
  read: Repositories,
  asker: Asker,
  clusters: readonly StoredCluster[],
): Promise<Cluster[]> {
  const definitions = new Map((await read.clusters.definitionsOf(clusters)).map((one) => [one.clusterId, one.content]))
  const sharing = await presentSharing(read, asker, clusters)
  return clusters.flatMap((cluster) => {
    const [definition, shared] = [definitions.get(cluster.id), sharing.get(cluster.id)]
    // Another request may have deleted it in between, or stopped sharing it.
    if (definition === undefined || shared === undefined) return []
    const shown = cluster.ownerId === asker.accountId ? definition : withAgentsOf(definition, [])
    return [{ ...presentCluster(cluster, shown), ...shared }]
  })
}

/** The definition with the agents that another one names for the same clouds, and no others. */
export function withAgentsOf(definition: ClusterDefinition, known: ClusterDefinition['clouds']): ClusterDefinition {
  const clouds = definition.clouds.map(({ agents: _, ...cloud }) => {
    const { agents } = known.find(({ name }) => name === cloud.name) ?? {}
    return agents === undefined ? cloud : { ...cloud, agents }
  })
  return { ...definition, clouds }
}
