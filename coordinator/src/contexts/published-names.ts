import { ApiError } from '../http/errors/api-error.ts'
import type { StoredContext } from '../store/contexts/contexts.ts'
import type { Repositories } from '../store/repositories.ts'

/**
 * Requires that no other context was ever published under this owner and name. Other users pin `OWNER/NAME@VERSION`,
 * which must always mean the same text.
 *
 * @throws {ApiError} name-taken
 */
export async function requireUnusedInMarket(
  read: Repositories,
  { id, ownerId, name }: Pick<StoredContext, 'id' | 'ownerId' | 'name'>,
): Promise<void> {
  if (((await read.nameBindings.idOf(ownerId, name)) ?? id) === id) return
  throw new ApiError(
    'name-taken',
    `Another context was published as "${name}", and its users may have pinned that name.`,
    {
      hint: 'Choose another name.',
    },
  )
}
