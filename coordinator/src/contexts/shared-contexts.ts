import type { SharedKind } from '../sharing/kind.ts'
import type { StoredContext } from '../store/contexts/contexts.ts'

/** Sharing of contexts. */
export const SHARED_CONTEXTS: SharedKind<StoredContext> = {
  collection: 'contexts',
  find: (read, access, id) => read.contexts.find(access, id),
}
