import { ContextId } from '@muster/protocol/wire/contexts/contexts.ts'
import type { SharedKind } from '../sharing/kind.ts'
import type { StoredContext } from '../store/contexts/contexts.ts'

/** Sharing of contexts. */
export const SHARED_CONTEXTS: SharedKind<StoredContext> = {
  path: '/contexts',
  idSchema: ContextId,
  scopes: { read: 'contexts:read', write: 'contexts:write' },
  find: (read, access, id) => read.contexts.find(access, id),
}
