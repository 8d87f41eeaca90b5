import { formatCount } from '@muster/protocol/format/count.ts'
import type { Context, ContextChange, NewContext, NewContextVersion } from '@muster/protocol/wire/contexts.ts'
import { accessOf } from '../access.ts'
import { ApiError } from '../http/api-error.ts'
import { etagOf } from '../http/etag.ts'
import type { KeyedAnswer } from '../http/idempotency.ts'
import { COPIED_CONTEXTS } from '../market/copied-kinds.ts'
import { noteOrigin } from '../market/origins.ts'
import type { Parts } from '../parts.ts'
import { tellOfThing } from '../sharing/tell.ts'
import { requireStorage } from '../storage-quota.ts'
import type { StoredContext } from '../store/contexts.ts'
import type { Transaction } from '../store/store.ts'
import { inspectBody } from './body.ts'
import { presentOne } from './present.ts'

/** A machine that was not seen for so long uses nothing any more. */
const GONE_AFTER_MS = 30 * 86_400_000

/**
 * Makes a context with its version 1.
 *
 * @throws {ApiError} not-found - what it was copied from; name-taken, too-many, quota-exceeded, storage-full, and what the body is refused for
 */
export async function createContext(
  parts: Parts,
  tx: Transaction,
  ownerId: string,
  wish: NewContext,
): Promise<KeyedAnswer<Context>> {
  if ((await tx.contexts.count(ownerId)) >= parts.limits.contextsPerAccount) throw new ApiError('too-many')
  const now = parts.clock.now()
  const { format, note, body, description } = wish
  const latest = { version: 1, format, note, ...inspectBody(format, body), createdAt: now }
  const context: StoredContext = {
    id: parts.ids('ctx'),
    ownerId,
    name: wish.name.normalize('NFC'),
    description,
    latest,
    revision: 1,
    createdAt: now,
    updatedAt: now,
  }
  await requireStorage(parts, tx, ownerId, latest.sizeBytes)
  if (!(await tx.contexts.insert(context))) throw new ApiError('name-taken')
  await tx.versions.insert(context.id, latest, body)
  const copy = { kind: COPIED_CONTEXTS, id: context.id }
  if (wish.origin !== undefined) await noteOrigin(tx, { accountId: ownerId, askedAt: now }, copy, wish.origin)
  await tx.events.append({
    accountId: ownerId,
    at: now,
    type: 'context-created',
    subject: context.id,
    actor: ownerId,
    data: { name: context.name, format },
  })
  return {
    status: 201,
    headers: headersOf(context),
    body: await presentOne(tx, { accountId: ownerId, askedAt: now }, context),
  }
}

/**
 * Adds a version to a context whose ETag was checked in this transaction.
 *
 * @throws {ApiError} quota-exceeded, storage-full, and what the body is refused for
 */
export async function publishVersion(
  parts: Parts,
  tx: Transaction,
  accountId: string,
  context: StoredContext,
  wish: NewContextVersion,
): Promise<KeyedAnswer<Context>> {
  const { format, note, body } = wish
  const now = parts.clock.now()
  const version = context.latest.version + 1
  const latest = { version, format, note, ...inspectBody(format, body), createdAt: now }
  await requireStorage(parts, tx, context.ownerId, latest.sizeBytes, accountId)
  const next = { ...context, latest, revision: context.revision + 1, updatedAt: now }
  await updateOrFail(tx, next, context.revision)
  await tx.versions.insert(context.id, latest, body)
  const data = { name: context.name, version, format }
  await tellOfThing(tx, context, { at: now, type: 'context-version-published', actor: accountId, data })
  return { status: 201, headers: headersOf(next), body: await presentOne(tx, { accountId, askedAt: now }, next) }
}

/** Changes name or description of a context whose ETag was checked in this transaction. @throws {ApiError} name-taken, context-published */
export async function changeContext(
  parts: Parts,
  tx: Transaction,
  accountId: string,
  context: StoredContext,
  change: ContextChange,
): Promise<StoredContext> {
  const name = change.name?.normalize('NFC') ?? context.name
  const description = change.description ?? context.description
  if (name === context.name && description === context.description) return context
  if (name !== context.name) await requireUnpublished(tx, context)
  if (await tx.contexts.nameIsTaken(context.ownerId, name, context.id)) throw new ApiError('name-taken')
  const at = parts.clock.now()
  const next = { ...context, name, description, revision: context.revision + 1, updatedAt: at }
  await updateOrFail(tx, next, context.revision)
  await tellOfThing(tx, context, { at, type: 'context-changed', actor: accountId, data: { name } })
  return next
}

/**
 * Deletes a context, with its versions, whose ETag was checked in this transaction.
 *
 * @throws {ApiError} context-in-use, context-published
 */
export async function deleteContext(
  parts: Parts,
  tx: Transaction,
  accountId: string,
  context: StoredContext,
): Promise<void> {
  const uses = await tx.machines.usesOf(accessOf(context.ownerId), [context.id])
  const machines = uses.reduce((sum, use) => sum + use.machineCount, 0)
  if (machines > 0) throw new ApiError('context-in-use', `${machines} of your machines use this context.`)
  await requireUnpublished(tx, context)
  const [at, data] = [parts.clock.now(), { name: context.name }]
  // Whoever uses a version that was withdrawn keeps it; machines that are gone for good use nothing.
  const isKnown = (await tx.market.find(context.id)) !== undefined
  const others = isKnown ? await tx.machines.countWith(context.id, at - GONE_AFTER_MS) : 0
  if (others > 0) {
    const machines = formatCount(others, 'machine')
    throw new ApiError('context-in-use', `It was published, and ran on ${machines} of others in the last 30 days.`)
  }
  await tellOfThing(tx, context, { at, type: 'context-deleted', actor: accountId, data })
  await tx.shares.endAll(context.id)
  await tx.market.remove(context.id)
  await tx.contexts.remove(context.id)
}

/** Others know it by its name as long as it is in the market. @throws {ApiError} context-published */
async function requireUnpublished(tx: Transaction, { id }: StoredContext): Promise<void> {
  const entry = await tx.market.find(id)
  if (entry !== undefined && entry.version > 0) throw new ApiError('context-published')
}

/** Only another replica's change in the same moment gets here with a stale revision. */
async function updateOrFail(tx: Transaction, next: StoredContext, fromRevision: number): Promise<void> {
  if (!(await tx.contexts.update(next, fromRevision))) throw new ApiError('precondition-failed')
}

function headersOf(context: StoredContext): Record<string, string> {
  return { etag: etagOf(context.id, context.revision), location: `/api/v2/contexts/${context.id}` }
}
