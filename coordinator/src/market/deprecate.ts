import type { Deprecation, DeprecationRequest } from '@muster/protocol/wire/entry-notices.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import type { Thing } from '../sharing/kind.ts'
import { isListed, type StoredEntry } from '../store/market.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'

/**
 * Tells everybody who finds or uses a published context that there is something better; also those who run a withdrawn version.
 *
 * @param wish - undefined takes it back
 * @throws {ApiError} not-found - it was never published; invalid-request - the successor
 */
export async function deprecate(tx: Transaction, { id }: Thing, wish: DeprecationRequest | undefined): Promise<void> {
  if ((await tx.market.find(id)) === undefined) throw notFound()
  const successor = wish?.successor
  if (successor !== undefined) {
    const found = await tx.market.find(successor)
    if (successor === id || found === undefined || !isListed(found)) {
      throw new ApiError('invalid-request', 'The successor has to be another entry of the market.')
    }
  }
  await tx.market.setDeprecation(id, wish)
}

/**
 * What is said about deprecated entries, by their ids; successors that are gone are left out. The owner of what operators have hidden says
 * nothing any more: it would go on to the consoles of all who use it.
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
