import type { Origin, SeenOrigin } from '@muster/protocol/wire/contexts/contexts.ts'
import type { Caller } from '../access.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import type { CopiedKind, Original } from './copied-kinds.ts'
import { readNotices } from './notices.ts'

/** A copy and its resource kind. */
export interface Copy {
  readonly kind: CopiedKind
  readonly id: string
}

/**
 * Records the version that a copy was made from, or the last version of the original that its owner has reviewed.
 *
 * @param seen - without an id, refers to the original recorded earlier
 * @throws {ApiError} not-found - there is no original, or the account cannot read it
 */
export async function noteOrigin(
  tx: Transaction,
  caller: Caller,
  { kind, id: copyId }: Copy,
  { id, version }: SeenOrigin,
): Promise<void> {
  const origins = kind.originsIn(tx)
  const originalId = id ?? (await origins.find(copyId))?.id
  if (originalId === undefined || originalId === copyId) throw notFound()
  const original = await kind.findOriginal(tx, caller, originalId)
  if (!(await original.hasVersion(version))) throw notFound()
  await origins.set(copyId, { id: originalId, name: original.name, version })
}

/**
 * Returns a copy's origin, the origin's latest version, and any notice for the copied version. `latest` is absent if
 * the account can no longer read the original.
 *
 * @returns undefined if it is not a copy
 */
export async function readOrigin(read: Repositories, caller: Caller, { kind, id }: Copy): Promise<Origin | undefined> {
  const stored = await kind.originsIn(read).find(id)
  if (stored === undefined) return undefined
  const { name, version } = stored
  const original = await readableOrNone(kind.findOriginal(read, caller, stored.id))
  if (original === undefined) return { name, version }
  const notice = (await readNotices(read, [stored.id]))({ id: stored.id, version, accountId: caller.accountId })
  return {
    ...{ id: stored.id, name: original.name, version, latest: original.latest },
    ...(notice === undefined ? {} : { notice }),
  }
}

async function readableOrNone(finding: Promise<Original>): Promise<Original | undefined> {
  try {
    return await finding
  } catch (error) {
    if (error instanceof ApiError && error.code === 'not-found') return undefined
    throw error
  }
}
