import { readContextName } from '@muster/contexts/context/find-context.ts'
import { findPrivateInDefinition, privateInDefinitionWords } from '@muster/contexts/market/private-definition.ts'
import { isCluster } from '@muster/protocol/wire/market.ts'
import { SHARED_CLUSTERS } from '../clusters/shared-clusters.ts'
import { SHARED_CONTEXTS } from '../contexts/shared-contexts.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import type { SharedKind, Thing } from '../sharing/kind.ts'
import { isListed } from '../store/market.ts'
import type { Repositories } from '../store/repositories.ts'

/** Others wait meanwhile; whoever publishes a longer text looks through it before, as pages and command line do. */
const MOST_EXAMINED_BYTES = 65_536
const TOO_LONG = 'A text of more than 64 KiB is not looked through here.'

/** One kind of things that can be published. */
export interface PublishedKind extends Pick<SharedKind<Thing>, 'path' | 'idSchema' | 'scopes' | 'find'> {
  /** @throws {ApiError} not-found; whatever others could not use it for */
  requirePublishable(read: Repositories, by: AccountPrincipal, thing: Thing, version: number): Promise<void>
  /** Where a version has passwords, keys or private addresses, in words; empty for a missing or sealed one. */
  findPrivate(read: Repositories, id: string, version: number): Promise<readonly string[]>
}

export const PUBLISHED_CONTEXTS: PublishedKind = {
  ...SHARED_CONTEXTS,
  async requirePublishable(read, _by, { id }, version) {
    const found = await read.versions.find(id, version)
    if (found === undefined) throw notFound()
    if (found.format === 'plain') return
    throw new ApiError('sealed-context', 'A sealed version cannot be published: nobody else could read it.')
  },
  async findPrivate(read, id, version) {
    const found = await read.versions.find(id, version)
    if (found?.format !== 'plain') return []
    if (found.sizeBytes > MOST_EXAMINED_BYTES) return [TOO_LONG]
    // Loaded when it is needed: nothing else here reads contexts.
    const { checkPrivateValues } = await import('@muster/contexts/market/open-values.ts')
    const { privateValueWords } = await import('@muster/contexts/market/private-values.ts')
    return checkPrivateValues((await read.versions.body(id, version)) ?? '').map(privateValueWords)
  },
}

export const PUBLISHED_CLUSTERS: PublishedKind = {
  ...SHARED_CLUSTERS,
  async requirePublishable(read, by, { id }, version) {
    const definition = await read.clusters.definition(id, version)
    if (definition === undefined) throw notFound()
    for (const { context } of definition.content.services) {
      if (context === undefined || (await isContextPublished(read, by, context))) continue
      throw new ApiError('invalid-request', `Publish the context "${context}" first: nobody else could use it.`)
    }
  },
  async findPrivate(read, id, version) {
    const definition = await read.clusters.definition(id, version)
    if (definition === undefined) return []
    if (JSON.stringify(definition.content).length > MOST_EXAMINED_BYTES) return [TOO_LONG]
    return findPrivateInDefinition(definition.content).map(privateInDefinitionWords)
  },
}

/** Whether everybody can use a context that a definition names. */
async function isContextPublished(read: Repositories, by: AccountPrincipal, reference: string): Promise<boolean> {
  const wanted = readContextName(reference)
  if (wanted === undefined) return false
  const { owner = by.login, name, version } = wanted
  const entries = await read.market.list({ owner, name }, { limit: 2 })
  const entry = entries.find((one) => !isCluster(one) && isListed(one))
  if (entry === undefined || version === undefined) return entry !== undefined
  return (await read.market.versions(entry.id)).some((one) => one.version === version && !one.isWithdrawn)
}
