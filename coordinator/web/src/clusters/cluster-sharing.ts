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
  },
}
