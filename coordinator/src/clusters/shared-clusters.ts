import type { SharedKind } from '../sharing/kind.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'

/** Sharing of cluster definitions. Machines, members, costs and budget stay private to the owner. */
export const SHARED_CLUSTERS: SharedKind<StoredCluster> = {
  collection: 'clusters',
  find: (read, access, id) => read.clusters.find(access, id),
}
