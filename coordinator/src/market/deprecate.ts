import type { Deprecation, DeprecationRequest } from '@muster/protocol/wire/contexts/entry-notices.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import type { Resource } from '../sharing/kind.ts'
import { isListed, type StoredEntry } from '../store/market/market.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'

/**
 * Deprecates a market entry. Everyone who finds or uses it sees the notice, including users of withdrawn versions.
 *
 * @param input - undefined removes the deprecation
 * @throws {ApiError} not-found - it was never published; invalid-request - the successor is invalid
 */
export async function deprecate(
  tx: Transaction,
  { id }: Resource,
  input: DeprecationRequest | undefined,
): Promise<void> {
  if ((await tx.market.find(id)) === undefined) throw notFound()
  const successor = input?.successor
  if (successor !== undefined) {
    const found = await tx.market.find(successor)
    if (successor === id || found === undefined || !isListed(found)) {
      throw new ApiError('invalid-request', 'The successor must be another market entry.')
    }
  }
  await tx.market.setDeprecation(id, input)
}

/**
 * Returns deprecations by entry id, omitting successors that are no longer listed. Hidden entries have none: their
 * owner's text would otherwise still reach every user's console.
 */
export async function readDeprecations(
  { market }: Pick<Repositories, 'market'>,
  entries: readonly StoredEntry[],
): Promise<ReadonlyMap<string, Deprecation>> {
  const successors = await market.byIds([...new Set(entries.flatMap(({ successorId }) => successorId ?? []))])
  return new Map(
    entries.flatMap(({ id, deprecation: reason, successorId, isHidden }) => {
      if (reason === null || isHidden) return []
      const next = successors.find((one) => one.id === successorId && isListed(one))
      const successor = next === undefined ? {} : { successor: { id: next.id, owner: next.owner, name: next.name } }
      return [[id, { reason, ...successor }] as const]
    }),
  )
}
