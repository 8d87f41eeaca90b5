import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { UseMutationResult, UseQueryResult } from '@tanstack/react-query'

/** Whether a thing was deleted, or may not be seen any more; to those who ask, both are the same. */
export function isGone({ error }: Pick<UseQueryResult, 'error'>): boolean {
  return error instanceof ApiError && error.code === 'not-found'
}

/** What a query has found, as long as it may be seen: queries keep their data when a later answer is an error. */
export function presentData<T>(query: Pick<UseQueryResult<T>, 'data' | 'error'>): T | undefined {
  return isGone(query) ? undefined : query.data
}

/**
 * Takes a thing away, then leaves its page. The coordinator tells of it at once, and the page may be empty before the answer is there:
 * what a button gives to `mutate` is not called any more then. Errors are those of the mutation.
 */
export function leaveAfter<T>(
  removal: Pick<UseMutationResult<unknown, Error, T>, 'mutateAsync'>,
  what: T,
  leave: () => unknown,
): void {
  removal.mutateAsync(what).then(leave, () => undefined)
}
