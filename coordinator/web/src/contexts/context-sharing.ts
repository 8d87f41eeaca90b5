import { api } from '../api/api.ts'
import type { SharedKind } from '../sharing/shared-kind.ts'

/** Sharing configuration for contexts. */
export const SHARED_CONTEXTS: SharedKind = {
  api: api.contexts.shares,
  subject: 'contexts',
  transferNote:
    'If you accept, you own the context and it counts toward your storage. Existing shares are kept, and you can change them afterward.',
  rights: {
    read: 'They can view the text, preview and versions. Anyone who can view a context can also copy it.',
    use: 'They can view it, apply it to their own machines, and deploy it in clusters.',
    edit: 'They can use it and save new versions, which count toward your storage.',
    own: 'They get full access now. You lose access once they accept the transfer. Other shares are kept.',
  },
}
