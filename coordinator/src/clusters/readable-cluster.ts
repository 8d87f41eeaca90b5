import { withoutOwnerSettings } from '@muster/clusters/definition/cluster-settings.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { type Caller, decideAccess } from '../access.ts'
import { notFound } from '../http/errors/api-error.ts'
import { readPerson } from '../sharing/person.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import { isListed } from '../store/market/market.ts'
import type { Repositories } from '../store/repositories.ts'
import { withAgentsOf } from './present.ts'

/** A cluster, and the definition versions that an account can read. */
export interface ReadableCluster {
  readonly cluster: StoredCluster
  /** The readable versions. @default all */
  readonly versions?: readonly number[]
  /** Redacts a version for the account. */
  show(definition: ClusterDefinition): ClusterDefinition
}

/**
 * Finds a cluster that the account owns, that is shared with it, or that is in the market. Another user's older
 * versions are readable only if they were published: they may contain data that was removed
 * before sharing.
 *
 * @throws {ApiError} not-found, whether it is missing or inaccessible
 */
export async function findReadableCluster(read: Repositories, caller: Caller, id: string): Promise<ReadableCluster> {
  const shared = await read.clusters.find(decideAccess(await readPerson(read, caller), 'read'), id)
  if (shared?.ownerId === caller.accountId) {
    return { cluster: shared, show: (definition) => definition }
  }
  const entry = await read.market.find(id)
  const isPublished = entry !== undefined && isListed(entry)
  const cluster = shared ?? (isPublished ? await read.clusters.byId(id) : undefined)
  if (cluster === undefined) throw notFound()
  const published = isPublished ? (await read.market.versions(id)).filter(({ isWithdrawn }) => !isWithdrawn) : []
  const known = [...published.map(({ version }) => version), ...(shared === undefined ? [] : [shared.version])]
  const versions = [...new Set(known)].toSorted((left, right) => right - left)
  return {
    cluster,
    versions,
    show: (definition) => (shared === undefined ? publicDefinition(definition) : withAgentsOf(definition, [])),
  }
}

/** Removes the owner's private settings from a definition: agents, end time and budget. */
export function publicDefinition(definition: ClusterDefinition): ClusterDefinition {
  return withoutOwnerSettings(withAgentsOf(definition, []))
}
