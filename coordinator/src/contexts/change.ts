import { formatCount } from '@muster/protocol/format/count.ts'
import type { Context, ContextChange, NewContext, NewContextVersion } from '@muster/protocol/wire/contexts/contexts.ts'
import { accessOf } from '../access.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { etagOf } from '../http/etag.ts'
import type { IdempotentResponse } from '../http/idempotency.ts'
import type { Parts } from '../parts.ts'
import { emitResourceEvent } from '../sharing/events.ts'
import { requireStorage } from '../storage-quota.ts'
import type { StoredContext } from '../store/contexts/contexts.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { inspectBody } from './body.ts'
import { presentOne } from './present.ts'

/** A machine that has not been seen for this long no longer counts as using a context. */
const GONE_AFTER_MS = 30 * 86_400_000

/**
 * Creates a context with its first version.
 *
 * @throws {ApiError} name-taken, too-many, quota-exceeded, storage-full, and the
 * errors of `inspectBody`
 */
export async function createContext(
  parts: Parts,
  tx: Transaction,
  ownerId: string,
  input: NewContext,
): Promise<IdempotentResponse<Context>> {
  if ((await tx.contexts.count(ownerId)) >= parts.limits.contextsPerAccount) throw new ApiError('too-many')
  const now = parts.clock.now()
  const { format, note, body, description } = input
  const latest = { version: 1, format, note, ...inspectBody(format, body), createdAt: now }
  const context: StoredContext = {
    id: parts.ids('ctx'),
    ownerId,
    name: input.name.normalize('NFC'),
    description,
    latest,
    revision: 1,
    createdAt: now,
    updatedAt: now,
  }
  await requireStorage(parts, tx, ownerId, latest.sizeBytes)
  if (!(await tx.contexts.insert(context))) throw new ApiError('name-taken')
  await requireUnusedInMarket(tx, context)
  await tx.versions.insert(context.id, latest, body)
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
    body: await presentOne(tx, { accountId: ownerId, requestedAt: now }, context),
  }
}

/**
 * Adds a version to a context. The caller must have checked the ETag in this transaction.
 *
 * @throws {ApiError} quota-exceeded, storage-full, and the errors of `inspectBody`
 */
export async function saveVersion(
  parts: Parts,
  tx: Transaction,
  accountId: string,
  context: StoredContext,
  input: NewContextVersion,
): Promise<IdempotentResponse<Context>> {
  const { format, note, body } = input
  const now = parts.clock.now()
  const version = context.latest.version + 1
  const latest = { version, format, note, ...inspectBody(format, body), createdAt: now }
  await requireStorage(parts, tx, context.ownerId, latest.sizeBytes, accountId)
  const next = { ...context, latest, revision: context.revision + 1, updatedAt: now }
  await updateOrFail(tx, next, context.revision)
  await tx.versions.insert(context.id, latest, body)
  const data = { name: context.name, version, format }
  await emitResourceEvent(tx, context, { at: now, type: 'context-version-published', actor: accountId, data })
  return { status: 201, headers: headersOf(next), body: await presentOne(tx, { accountId, requestedAt: now }, next) }
}

/**
 * Updates a context's name or description. The caller must have checked the ETag in this transaction.
 *
 * @throws {ApiError} name-taken, context-published
 */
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
  await requireUnusedInMarket(tx, { ...context, name })
  const at = parts.clock.now()
  const next = { ...context, name, description, revision: context.revision + 1, updatedAt: at }
  await updateOrFail(tx, next, context.revision)
  await emitResourceEvent(tx, context, { at, type: 'context-changed', actor: accountId, data: { name } })
  return next
}

/**
 * Deletes a context and its versions. The caller must have checked the ETag in this transaction.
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
  // Users of a withdrawn version keep it, unless their machines are long gone.
  const isKnown = (await tx.market.find(context.id)) !== undefined
  const others = isKnown ? await tx.machines.countWith(context.id, at - GONE_AFTER_MS) : 0
  if (others > 0) {
    const machines = formatCount(others, 'machine')
    throw new ApiError(
      'context-in-use',
      `It was published, and other users have run it on ${machines} in the last 30 days.`,
    )
  }
  await emitResourceEvent(tx, context, { at, type: 'context-deleted', actor: accountId, data })
  await tx.shares.endAll(context.id)
  await tx.market.remove(context.id)
  await tx.contexts.remove(context.id)
}

/**
 * Requires that the context is not in the market, where others refer to it by name.
 *
 * @throws {ApiError} context-published
 */
async function requireUnpublished(tx: Transaction, { id }: StoredContext): Promise<void> {
  const entry = await tx.market.find(id)
  if (entry !== undefined && entry.version > 0) throw new ApiError('context-published')
}

/** The revision can be stale here only after a concurrent change by another replica. */
async function updateOrFail(tx: Transaction, next: StoredContext, fromRevision: number): Promise<void> {
  if (!(await tx.contexts.update(next, fromRevision))) throw new ApiError('precondition-failed')
}

function headersOf(context: StoredContext): Record<string, string> {
  return { etag: etagOf(context.id, context.revision), location: `/api/v2/contexts/${context.id}` }
}

/**
 * Requires that no other context was ever published under this owner and name. Other users pin `OWNER/NAME@VERSION`,
 * which must always mean the same text.
 *
 * @throws {ApiError} name-taken
 */
async function requireUnusedInMarket(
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
