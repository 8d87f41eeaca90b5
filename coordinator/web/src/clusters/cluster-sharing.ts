import { api } from '../api/api.ts'
import type { SharedKind } from '../sharing/shared-kind.ts'

/** Sharing configuration for cluster definitions. */
export const SHARED_CLUSTERS: SharedKind = {
  api: api.clusters.shares,
  subject: 'clusters',
  rights: {
    read: 'They can view the definition’s services and clouds. Machines, members and costs stay private.',
    use: 'They can view the definition and create their own clusters from it. Share the contexts it references as well.',
    edit: 'They can use the definition and save new versions. Their changes reach your machines only when you deploy them.',
    own: 'They can use the definition now, and can accept the transfer once the cluster has no machines. They then own all its versions, and you lose access.',
  },
  transferNote:
    'If you accept, you own the definition and all its versions. Machines and costs stay with the previous owner.',
  movesOnTransfer: true,
}
