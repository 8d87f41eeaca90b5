import type { Origin, SeenOrigin } from '@muster/protocol/wire/contexts.ts'
import type { Asker } from '../access.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import type { CopiedKind, Original } from './copied-kinds.ts'
import { readNotices } from './notices.ts'

/** A copy, and the kind of things that it is. */
export interface Copy {
  readonly kind: CopiedKind
  readonly id: string
}

/**
 * Notes from which version something was copied, or up to which one its owner knows the original.
 *
 * @param seen - without an id, of the original that was noted before
 * @throws {ApiError} not-found - there is none, or the account may not read it
 */
export async function noteOrigin(
  tx: Transaction,
  asker: Asker,
  { kind, id: copyId }: Copy,
  { id, version }: SeenOrigin,
): Promise<void> {
  const origins = kind.originsIn(tx)
  const originalId = id ?? (await origins.find(copyId))?.id
  if (originalId === undefined || originalId === copyId) throw notFound()
  const original = await kind.findOriginal(tx, asker, originalId)
  if (!(await original.hasVersion(version))) throw notFound()
  await origins.set(copyId, { id: originalId, name: original.name, version })
}

/**
 * Where a copy comes from, the latest version there, and what there is to say about the one that it was made from. Without the latest the
 * account may not read the original any more.
 *
 * @returns undefined for what is no copy
 */
export async function readOrigin(read: Repositories, asker: Asker, { kind, id }: Copy): Promise<Origin | undefined> {
  const stored = await kind.originsIn(read).find(id)
  if (stored === undefined) return undefined
  const { name, version } = stored
  const original = await readableOrNone(kind.findOriginal(read, asker, stored.id))
  if (original === undefined) return { name, version }
  const notice = (await readNotices(read, [stored.id]))({ id: stored.id, version, accountId: asker.accountId })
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
