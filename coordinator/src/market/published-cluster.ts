import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { presentCluster } from '../clusters/present.ts'
import { publicDefinition } from '../clusters/readable-cluster.ts'
import { notFound } from '../http/errors/api-error.ts'
import { isListed } from '../store/market/market.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'

/**
 * Returns another user's published definition, without the owner's private settings.
 *
 * @throws {ApiError} not-found, whether it is missing or unpublished
 */
export async function readPublishedCluster(read: Repositories, id: string): Promise<Cluster> {
  const entry = await read.market.find(id)
  const cluster = entry === undefined || !isListed(entry) ? undefined : await read.clusters.byId(id)
  const definition = cluster === undefined ? undefined : await read.clusters.definition(id, entry?.version ?? 0)
  if (entry === undefined || cluster === undefined || definition === undefined) throw notFound()
  const publishedAt = wireTime(entry.publishedAt)
  return {
    ...presentCluster({ ...cluster, version: entry.version }, publicDefinition(definition.content)),
    ...{ createdAt: publishedAt, updatedAt: publishedAt },
    ...{ owner: entry.owner, right: 'use', isPublished: true },
  }
}
