import { ClusterId } from '@muster/protocol/wire/clusters/clusters.ts'
import type { SharedKind } from '../sharing/kind.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'

/** Sharing of cluster definitions. Machines, members, costs and budget stay private to the owner. */
export const SHARED_CLUSTERS: SharedKind<StoredCluster> = {
  path: '/clusters',
  idSchema: ClusterId,
  scopes: { read: 'clusters:read', write: 'clusters:write' },
  find: (read, access, id) => read.clusters.find(access, id),
}
