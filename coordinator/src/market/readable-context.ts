import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'
import { accessOf, type Caller, decideAccess } from '../access.ts'
import { presentOne, presentPublished } from '../contexts/present.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import { readPerson } from '../sharing/person.ts'
import type { StoredContext, StoredVersion } from '../store/contexts/contexts.ts'
import { isListed } from '../store/market/market.ts'
import type { Repositories } from '../store/repositories.ts'

/** A context, as far as an account can read it. */
export interface ReadableContext {
  readonly context: StoredContext
  /** The readable versions. @default all */
  readonly versions?: readonly number[]
  present(): Promise<Context>
}

/**
 * Finds a context that the account owns, that is shared with it, or that is in the market. A market context exposes
 * only its published versions, plus withdrawn ones that the account's machines still use.
 *
 * @param permission - the required permission
 * @throws {ApiError} not-found, whether it is missing or unpublished; right-missing - the account can read it but not
 * use it
 */
export async function findReadable(
  read: Repositories,
  caller: Caller,
  id: string,
  permission: 'read' | 'use' = 'read',
): Promise<ReadableContext> {
  const person = await readPerson(read, caller)
  const context = await read.contexts.find(decideAccess(person, permission), id)
  if (context !== undefined) return { context, present: () => presentShared(read, caller, context) }
  const published = await findPublished(read, caller, id)
  if (published !== undefined) return published
  const isReadable = permission !== 'read' && (await read.contexts.find(decideAccess(person, 'read'), id)) !== undefined
  throw isReadable ? new ApiError('right-missing') : notFound()
}

/** A read-only share is upgraded to `use` once the context is published. */
async function presentShared(read: Repositories, caller: Caller, context: StoredContext): Promise<Context> {
  const presented = await presentOne(read, caller, context)
  const entry = await read.market.find(context.id)
  return presented.right === 'read' && entry !== undefined && isListed(entry)
    ? { ...presented, right: 'use' }
    : presented
}

/** Removes the version note, which is visible only to users with whom the context is shared. */
export function withoutNote(version: StoredVersion): StoredVersion {
  return { ...version, note: '' }
}

async function findPublished(read: Repositories, caller: Caller, id: string): Promise<ReadableContext | undefined> {
  const entry = await read.market.find(id)
  if (entry === undefined) return undefined
  const uses = await read.machines.usesOf(accessOf(caller.accountId), [id])
  const versions = (await read.market.versions(id)).filter(
    ({ version, isWithdrawn }) => (!isWithdrawn && !entry.isHidden) || uses.some((use) => use.version === version),
  )
  const [newest] = versions
  const whole = await read.contexts.find(accessOf(entry.ownerId), id)
  const latest = newest === undefined ? undefined : await read.versions.find(id, newest.version)
  if (newest === undefined || whole === undefined || latest === undefined) return undefined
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
    present: () => presentPublished(read, caller, shown, entry.owner),
  }
}
