import { firstDayOf } from '@muster/clusters/costs/budget.ts'
import { clusterOverview } from '@muster/clusters/overview/cluster-overview.ts'
import { clusterStatus } from '@muster/clusters/status/cluster-status.ts'
import type { CloudCatalog } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import type { Caller } from '../access.ts'
import type { Parts } from '../parts.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import { readStatusInput } from './read-status.ts'

/** Computes a cluster's overview. @returns undefined if another request has deleted the cluster in the meantime */
export async function readOverview(
  parts: Parts,
  cluster: StoredCluster,
  by: Pick<Caller, 'accountId'>,
): Promise<ClusterOverview | undefined> {
  const { read } = parts.store
  const input = await readStatusInput(parts, cluster, by)
  if (input === undefined) return undefined
  const catalogs = new Map<string, CloudCatalog>()
  for (const { name, cloudId } of input.deployment?.clouds ?? []) {
    const stored = cloudId === undefined ? undefined : await read.clouds.catalog(cloudId)
    if (stored !== undefined) catalogs.set(name, stored.catalog)
  }
  const mesh = parts.meshes?.node(cluster.id)?.mesh
  return clusterOverview({
    ...input,
    members:
      mesh?.phase().phase === 'member'
        ? mesh.members().map(({ peer, slot, role, status }) => ({ peer, cloud: slot.cloud, role, status }))
        : [],
    clusterId: cluster.id,
    status: clusterStatus(input),
    days: await read.clusterCosts.since(cluster.id, firstDayOf({ per: 'month' }, input.now)),
    catalogs,
    users: (await read.deployments.find(cluster.id))?.desired.roster?.users ?? [],
    viewer: (await read.accounts.byId(by.accountId))?.login,
  })
}
