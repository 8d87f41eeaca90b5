import { ClusterId } from '@muster/protocol/wire/clusters/clusters.ts'
import type { SharedKind } from '../sharing/kind.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import { hasMachines, transferCluster } from './transfer.ts'

const MACHINES_STAY =
  'Machines cannot be transferred. Delete them first with "muster cluster delete NAME --keep-definition", or share the cluster with the "use" right so that others can copy it.'

/**
 * Sharing and ownership transfer of cluster definitions. Machines, members, costs and budget stay private to the owner.
 */
export const SHARED_CLUSTERS: SharedKind<StoredCluster> = {
  path: '/clusters',
  idSchema: ClusterId,
  scopes: { read: 'clusters:read', write: 'clusters:write' },
  refuse: async (right, { id }, read) => (right === 'own' && (await hasMachines(read, id)) ? MACHINES_STAY : undefined),
  find: (read, access, id) => read.clusters.find(access, id),
  transferTo: transferCluster,
}
