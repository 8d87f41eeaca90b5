import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { type Asker, decideAccess } from '../access.ts'
import { notFound } from '../http/api-error.ts'
import { readPerson } from '../sharing/person.ts'
import type { StoredCluster } from '../store/clusters.ts'
import { isListed } from '../store/market.ts'
import type { Repositories } from '../store/repositories.ts'
import { withAgentsOf } from './present.ts'

/** A cluster, as far as an account may read the versions of its definition. */
export interface ReadableCluster {
  readonly cluster: StoredCluster
  /** The latest of them. */
  readonly latest: number
  /** @default all */
  readonly versions?: readonly number[]
  /** What the account sees of one. */
  show(definition: ClusterDefinition): ClusterDefinition
}

/**
 * Finds a cluster that is the account's own, shared with it, or in the market. Of another's, older versions are for those alone who
 * have copied them, unless they were published: they may hold what was taken out before it was shared.
 *
 * @throws {ApiError} not-found, alike for one that it may not read and for none
 */
export async function findReadableCluster(read: Repositories, asker: Asker, id: string): Promise<ReadableCluster> {
  const shared = await read.clusters.find(decideAccess(await readPerson(read, asker), 'read'), id)
  if (shared?.ownerId === asker.accountId) {
    return { cluster: shared, latest: shared.version, show: (definition) => definition }
  }
  const entry = await read.market.find(id)
  const isPublished = entry !== undefined && isListed(entry)
  const cluster = shared ?? (isPublished ? await read.clusters.byId(id) : undefined)
  if (cluster === undefined) throw notFound()
  const published = isPublished ? (await read.market.versions(id)).filter(({ isWithdrawn }) => !isWithdrawn) : []
  const copied = await read.clusters.copiedVersions(asker.accountId, id)
  const known = [
    ...published.map(({ version }) => version),
    ...copied,
    ...(shared === undefined ? [] : [shared.version]),
  ]
  const versions = [...new Set(known)].toSorted((left, right) => right - left)
  return {
    cluster,
    latest: shared?.version ?? entry?.version ?? 0,
    versions,
    show: (definition) => (shared === undefined ? forEverybody(definition) : withAgentsOf(definition, [])),
  }
}

/** A definition without what is its owner's business: who admits machines, when his own clusters end, and what they may cost. */
export function forEverybody(definition: ClusterDefinition): ClusterDefinition {
  const { endsAt: _end, budget: _budget, ...content } = withAgentsOf(definition, [])
  return content
}
