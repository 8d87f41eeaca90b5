import { defaultAppearance, isCluster, type Publication } from '@muster/protocol/wire/contexts/market.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { Resource } from '../sharing/kind.ts'
import { requireStorage } from '../storage-quota.ts'
import { isListed } from '../store/market/market.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import type { PublishedKind } from './published-kinds.ts'
import { termsOf } from './search-terms.ts'

/** A resource to publish, and its kind. */
interface ToPublish {
  readonly kind: PublishedKind
  readonly resource: Resource
}

/** Maximum private values listed in the error. */
const MAX_LISTED_FINDINGS = 20

/**
 * Keeps passwords, keys and private addresses out of the market, even when a script publishes. Versions that are
 * already public are exempt.
 *
 * @throws {ApiError} private-values
 */
export async function requireNothingPrivate(
  read: Repositories,
  { kind, resource: { id } }: ToPublish,
  { version, isAllPublic = false }: Publication,
): Promise<void> {
  const isThere = (await read.market.versions(id)).some((one) => one.version === version && !one.isWithdrawn)
  const found = isAllPublic || isThere ? [] : [...new Set(await kind.findPrivate(read, id, version))]
  if (found.length === 0) return
  const errors = found.slice(0, MAX_LISTED_FINDINGS).map((detail) => ({ pointer: '/version', detail }))
  throw new ApiError('private-values', undefined, { errors })
}

/**
 * Publishes a version of a context or cluster definition in the market. Repeating it only updates the listing.
 *
 * @throws {ApiError} not-found; entry-hidden; the errors of `requirePublishable`; quota-exceeded, storage-full
 */
export async function publishToMarket(
  parts: Parts,
  tx: Transaction,
  by: AccountPrincipal,
  { kind, resource }: ToPublish,
  { version, title, category, icon, summary, description, tags, license }: Publication,
): Promise<void> {
  const listed = await tx.market.find(resource.id)
  if (listed?.isHidden === true) throw new ApiError('entry-hidden')
  await kind.requirePublishable(tx, by, resource, version)
  const before = listed ?? defaultAppearance(resource)
  const texts = {
    title: title?.trim() || before.title,
    category: category ?? before.category,
    icon: icon ?? before.icon,
    summary: summary.trim(),
    description,
    license: license.trim(),
    tags: [...new Set(tags)],
  }
  const sizeBytes = Buffer.byteLength(JSON.stringify(texts))
  await requireStorage(parts, tx, resource.ownerId, sizeBytes, by.accountId)
  const { id, ownerId, name } = resource
  await tx.market.publish({ id, ownerId, name, sizeBytes, ...texts }, version, parts.clock.now())
  if (!isCluster({ id })) await tx.nameBindings.bind(ownerId, name, id)
  await indexEntry(tx, id)
  await emitMarketEvent(parts, tx, by, resource, { version, isPublished: true })
}

/** Withdraws a version from the market. Machines that have it keep it. @throws {ApiError} not-found */
export async function withdrawFromMarket(
  parts: Parts,
  tx: Transaction,
  by: AccountPrincipal,
  resource: Resource,
  version: number,
): Promise<void> {
  if (!(await tx.market.withdraw(resource.id, version, parts.clock.now()))) throw notFound()
  await indexEntry(tx, resource.id)
  await emitMarketEvent(parts, tx, by, resource, { version, isPublished: false })
}

/** Rebuilds an entry's search terms. An unlisted entry has none. */
export async function indexEntry(tx: Transaction, id: string): Promise<void> {
  const entry = await tx.market.find(id)
  await tx.marketTerms.set(id, entry === undefined || !isListed(entry) ? [] : termsOf(entry))
}

async function emitMarketEvent(
  { clock }: Parts,
  tx: Transaction,
  by: AccountPrincipal,
  { id, ownerId, name }: Resource,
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
