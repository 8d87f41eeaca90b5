import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import { presentCluster } from '../clusters/present.ts'
import { forEverybody } from '../clusters/readable-cluster.ts'
import { notFound } from '../http/api-error.ts'
import { isListed } from '../store/market.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'

/**
 * The published definition of somebody else's cluster. When its own clusters end and what they may cost is its owner's business.
 *
 * @throws {ApiError} not-found, alike for an unpublished one and for none
 */
export async function readPublishedCluster(read: Repositories, id: string): Promise<Cluster> {
  const entry = await read.market.find(id)
  const cluster = entry === undefined || !isListed(entry) ? undefined : await read.clusters.byId(id)
  const definition = cluster === undefined ? undefined : await read.clusters.definition(id, entry?.version ?? 0)
  if (entry === undefined || cluster === undefined || definition === undefined) throw notFound()
  const publishedAt = wireTime(entry.publishedAt)
  return {
    ...presentCluster({ ...cluster, version: entry.version }, forEverybody(definition.content)),
    ...{ createdAt: publishedAt, updatedAt: publishedAt },
    ...{ owner: entry.owner, right: 'use', isPublished: true },
  }
}
