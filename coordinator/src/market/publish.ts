import type { Publication } from '@muster/protocol/wire/market.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import type { Parts } from '../parts.ts'
import type { Thing } from '../sharing/kind.ts'
import { requireStorage } from '../storage-quota.ts'
import { isListed } from '../store/market.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import type { PublishedKind } from './published-kinds.ts'
import { termsOf } from './words.ts'

/** What is published, and the kind of things that it is. */
interface ToPublish {
  readonly kind: PublishedKind
  readonly thing: Thing
}

/** Places that a refusal names. */
const MOST_NAMED = 20

/**
 * Keeps passwords, keys and private addresses out of the market, also when a script publishes. A version that is there already may
 * stay: everybody has seen it.
 *
 * @throws {ApiError} private-values
 */
export async function requireNothingPrivate(
  read: Repositories,
  { kind, thing: { id } }: ToPublish,
  { version, isAllPublic = false }: Publication,
): Promise<void> {
  const isThere = (await read.market.versions(id)).some((one) => one.version === version && !one.isWithdrawn)
  const found = isAllPublic || isThere ? [] : [...new Set(await kind.findPrivate(read, id, version))]
  if (found.length === 0) return
  const errors = found.slice(0, MOST_NAMED).map((detail) => ({ pointer: '/version', detail }))
  throw new ApiError('private-values', undefined, { errors })
}

/**
 * Puts a version of a context, or of the definition of a cluster, into the market. Repeated, it only changes what is said about it.
 *
 * @throws {ApiError} not-found; entry-hidden; what `requirePublishable` throws; quota-exceeded, storage-full
 */
export async function publishToMarket(
  parts: Parts,
  tx: Transaction,
  by: AccountPrincipal,
  { kind, thing }: ToPublish,
  { version, summary, description, tags, license }: Publication,
): Promise<void> {
  if ((await tx.market.find(thing.id))?.isHidden === true) throw new ApiError('entry-hidden')
  await kind.requirePublishable(tx, by, thing, version)
  const texts = { summary: summary.trim(), description, license: license.trim(), tags: [...new Set(tags)] }
  const sizeBytes = Buffer.byteLength(JSON.stringify(texts))
  await requireStorage(parts, tx, thing.ownerId, sizeBytes, by.accountId)
  const { id, ownerId, name } = thing
  await tx.market.publish({ id, ownerId, name, sizeBytes, ...texts }, version, parts.clock.now())
  await indexEntry(tx, id)
  await tellOwner(parts, tx, by, thing, { version, isPublished: true })
}

/** Takes a version out of the market; machines that have it keep it. @throws {ApiError} not-found */
export async function withdrawFromMarket(
  parts: Parts,
  tx: Transaction,
  by: AccountPrincipal,
  thing: Thing,
  version: number,
): Promise<void> {
  if (!(await tx.market.withdraw(thing.id, version, parts.clock.now()))) throw notFound()
  await indexEntry(tx, thing.id)
  await tellOwner(parts, tx, by, thing, { version, isPublished: false })
}

/** Lets an entry be found by what it says now; one without a version by nothing. */
export async function indexEntry(tx: Transaction, id: string): Promise<void> {
  const entry = await tx.market.find(id)
  await tx.marketTerms.set(id, entry === undefined || !isListed(entry) ? [] : termsOf(entry))
}

async function tellOwner(
  { clock }: Parts,
  tx: Transaction,
  by: AccountPrincipal,
  { id, ownerId, name }: Thing,
  data: { readonly version: number; readonly isPublished: boolean },
): Promise<void> {
  await tx.events.append({
    accountId: ownerId,
    at: clock.now(),
    type: 'market-changed',
    subject: id,
    actor: by.accountId,
    data: { name, ...data },
  })
}
