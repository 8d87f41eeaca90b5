import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { UseMutationResult, UseQueryResult } from '@tanstack/react-query'

/** Whether a resource was deleted or is no longer accessible. The API does not distinguish the two. */
export function isGone({ error }: Pick<UseQueryResult, 'error'>): boolean {
  return error instanceof ApiError && error.code === 'not-found'
}

/** Returns a query's data unless the resource is gone. Queries otherwise keep their old data after a failed refetch. */
export function presentData<T>(query: Pick<UseQueryResult<T>, 'data' | 'error'>): T | undefined {
  return isGone(query) ? undefined : query.data
}

/**
 * Runs a removal, then calls `leave`. Callbacks passed to `mutate` are not reliable here: the coordinator's event can
 * unmount the component before the response arrives. Errors are reported through the mutation.
 */
export function leaveAfter<T>(
  removal: Pick<UseMutationResult<unknown, Error, T>, 'mutateAsync'>,
  what: T,
  leave: () => unknown,
): void {
  removal.mutateAsync(what).then(leave, () => undefined)
}
