import { ContextId } from '@muster/protocol/wire/contexts/contexts.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { indexEntry } from '../market/publish.ts'
import type { SharedKind } from '../sharing/kind.ts'
import { requireStorage } from '../storage-quota.ts'
import type { StoredContext } from '../store/contexts/contexts.ts'
import { requireUnusedInMarket } from './published-names.ts'

/** Sharing and ownership transfer of contexts. */
export const SHARED_CONTEXTS: SharedKind<StoredContext> = {
  path: '/contexts',
  idSchema: ContextId,
  scopes: { read: 'contexts:read', write: 'contexts:write' },
  find: (read, access, id) => read.contexts.find(access, id),
  async transferTo(parts, tx, context, ownerId) {
    await requireUnusedInMarket(tx, { ...context, ownerId })
    if (await tx.contexts.nameIsTaken(ownerId, context.name, context.id)) {
      throw new ApiError('name-taken', `You already have a context named "${context.name}". Rename yours first.`)
    }
    if ((await tx.contexts.count(ownerId)) >= parts.limits.contextsPerAccount) throw new ApiError('too-many')
    await requireStorage(parts, tx, ownerId, await tx.storedBytes.ofContext(context.id))
    const updatedAt = parts.clock.now()
    await tx.contexts.setOwner({ ...context, revision: context.revision + 1, updatedAt }, ownerId)
    await tx.market.setOwner(context.id, ownerId)
    await indexEntry(tx, context.id)
  },
}
