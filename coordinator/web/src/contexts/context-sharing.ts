import { api } from '../api/api.ts'
import type { SharedKind } from '../sharing/shared-kind.ts'

/** Sharing configuration for contexts. */
export const SHARED_CONTEXTS: SharedKind = {
  api: api.contexts.shares,
  subject: 'contexts',
  rights: {
    read: 'They can view the text, preview and versions. Anyone who can view a context can also copy it.',
    use: 'They can view it, apply it to their own machines, and deploy it in clusters.',
    edit: 'They can use it and save new versions, which count toward your storage.',
  },
}
