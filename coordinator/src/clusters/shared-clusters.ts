import { ClusterId } from '@muster/protocol/wire/clusters.ts'
import type { SharedKind } from '../sharing/kind.ts'
import type { StoredCluster } from '../store/clusters.ts'
import { giveCluster, hasMachines } from './give-cluster.ts'

const MACHINES_STAY =
  'Machines stay with their owner. End them first: "muster cluster delete NAME --keep-definition". Or share it to be used, so that others make their own copy.'

/** How definitions of clusters are shared and handed over. Machines, members, costs and budget are the owner's alone. */
export const SHARED_CLUSTERS: SharedKind<StoredCluster> = {
  path: '/clusters',
  idSchema: ClusterId,
  scopes: { read: 'clusters:read', write: 'clusters:write' },
  refuse: async (right, { id }, read) => (right === 'own' && (await hasMachines(read, id)) ? MACHINES_STAY : undefined),
  find: (read, access, id) => read.clusters.find(access, id),
  giveTo: giveCluster,
}
