import type { Context } from '@muster/protocol/wire/contexts.ts'
import { type Asker, accessOf, decideAccess } from '../access.ts'
import { presentOne, presentPublished } from '../contexts/present.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import { readPerson } from '../sharing/person.ts'
import type { StoredContext, StoredVersion } from '../store/contexts.ts'
import { isListed } from '../store/market.ts'
import type { Repositories } from '../store/repositories.ts'
import { readDeprecations } from './deprecate.ts'

/** A context as far as an account may read it. */
export interface ReadableContext {
  readonly context: StoredContext
  /** The versions that it may read. @default all */
  readonly versions?: readonly number[]
  present(): Promise<Context>
}

/**
 * Finds a context that is the account's own, shared with it, or in the market. Of the last, only what was published is there:
 * withdrawn versions for those whose machines have them, and nothing else of the context.
 *
 * @param wanted - what it is needed for
 * @throws {ApiError} not-found, alike for an unpublished one and for none; right-missing - the account may read it, but not use it
 */
export async function findReadable(
  read: Repositories,
  asker: Asker,
  id: string,
  wanted: 'read' | 'use' = 'read',
): Promise<ReadableContext> {
  const person = await readPerson(read, asker)
  const context = await read.contexts.find(decideAccess(person, wanted), id)
  if (context !== undefined) return { context, present: () => presentShared(read, asker, context) }
  const published = await findPublished(read, asker, id)
  if (published !== undefined) return published
  const isReadable = wanted !== 'read' && (await read.contexts.find(decideAccess(person, 'read'), id)) !== undefined
  throw isReadable ? new ApiError('right-missing') : notFound()
}

/** Who may only read it may use it all the same, once everybody may. */
async function presentShared(read: Repositories, asker: Asker, context: StoredContext): Promise<Context> {
  const presented = await presentOne(read, asker, context)
  const entry = await read.market.find(context.id)
  if (entry === undefined) return presented
  const deprecation = (await readDeprecations(read, [entry])).get(context.id)
  return {
    ...presented,
    ...(presented.right === 'read' && isListed(entry) ? { right: 'use' } : {}),
    ...(deprecation === undefined ? {} : { deprecation }),
  }
}

/** Notes are for those with whom the context is shared. */
export function withoutNote(version: StoredVersion): StoredVersion {
  return { ...version, note: '' }
}

async function findPublished(read: Repositories, asker: Asker, id: string): Promise<ReadableContext | undefined> {
  const entry = await read.market.find(id)
  if (entry === undefined) return undefined
  const uses = await read.machines.usesOf(accessOf(asker.accountId), [id])
  const versions = (await read.market.versions(id)).filter(
    ({ version, isWithdrawn }) => (!isWithdrawn && !entry.isHidden) || uses.some((use) => use.version === version),
  )
  const [newest] = versions
  const whole = await read.contexts.find(accessOf(entry.ownerId), id)
  const latest = newest === undefined ? undefined : await read.versions.find(id, newest.version)
  if (newest === undefined || whole === undefined || latest === undefined) return undefined
  const deprecation = (await readDeprecations(read, [entry])).get(id)
  const times = { createdAt: newest.publishedAt, updatedAt: newest.publishedAt }
  const shown = {
    ...whole,
    ...times,
    description: entry.summary,
    latest: withoutNote(latest),
    revision: latest.version,
  }
  return {
    context: shown,
    versions: versions.map(({ version }) => version),
    present: async () => ({
      ...(await presentPublished(read, asker, shown, entry.owner)),
      ...(deprecation === undefined ? {} : { deprecation }),
    }),
  }
}
