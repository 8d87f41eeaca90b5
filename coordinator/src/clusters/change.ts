import type { Cluster, ClusterDefinition, NewCluster } from '@muster/protocol/wire/clusters.ts'
import { ApiError } from '../http/api-error.ts'
import { etagOf } from '../http/etag.ts'
import type { KeyedAnswer } from '../http/idempotency.ts'
import type { Parts } from '../parts.ts'
import { tellOfThing } from '../sharing/tell.ts'
import { requireStorage } from '../storage-quota.ts'
import type { StoredCluster } from '../store/clusters.ts'
import type { Transaction } from '../store/store.ts'
import type { ClusterMeshes } from './mesh/meshes.ts'
import { presentCluster, withAgentsOf } from './present.ts'
import { signCluster } from './sign-definition.ts'

/** The meshes, for what needs them. @throws {ApiError} mesh-off */
export function requireMeshes(parts: Parts): ClusterMeshes {
  if (parts.meshes === undefined) throw new ApiError('mesh-off')
  return parts.meshes
}

/** Refuses to sign for members that trust another key. @throws {ApiError} key-changed */
export function requireSameKey(cluster: StoredCluster, meshes: ClusterMeshes): void {
  if (cluster.coordinator === meshes.identity.peer) return
  throw new ApiError('key-changed', `Its members trust ${cluster.coordinator}, not ${meshes.identity.peer}.`)
}

/**
 * Makes a cluster with the version 1 of its definition.
 *
 * @throws {ApiError} mesh-off, invalid-cluster, cluster-name-taken, too-many, quota-exceeded, storage-full
 */
export async function createCluster(
  parts: Parts,
  tx: Transaction,
  ownerId: string,
  wish: NewCluster,
): Promise<KeyedAnswer<Cluster>> {
  const { identity } = requireMeshes(parts)
  if ((await tx.clusters.count(ownerId)) >= parts.limits.clustersPerAccount) throw new ApiError('too-many')
  const now = parts.clock.now()
  const { name, ...definition } = wish
  const cluster: StoredCluster = {
    id: parts.ids('clu'),
    ownerId,
    name,
    coordinator: identity.peer,
    version: 1,
    createdAt: now,
    updatedAt: now,
  }
  const token = await signCluster({ cluster: cluster.id, name, version: 1, issuedAt: now, definition }, identity)
  await requireStorage(parts, tx, ownerId, 2 * token.length)
  if (!(await tx.clusters.insert(cluster))) throw new ApiError('cluster-name-taken')
  await tx.clusters.define({ clusterId: cluster.id, version: 1, token, content: definition, createdAt: now })
  await tx.events.append({ ...eventOf(cluster, now), type: 'cluster-created', data: { name } })
  const headers = { etag: etagOf(cluster.id, 1), location: `/api/v2/clusters/${cluster.id}` }
  return { status: 201, headers, body: presentCluster(cluster, definition) }
}

/**
 * Publishes a further version of a cluster whose ETag was checked in this transaction. The agents that admit its members are
 * the owner's choice: from somebody else, they stay as they are.
 *
 * @throws {ApiError} mesh-off, key-changed, invalid-cluster, quota-exceeded, storage-full
 */
export async function publishDefinition(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  wished: ClusterDefinition,
  accountId: string,
): Promise<StoredCluster> {
  const meshes = requireMeshes(parts)
  requireSameKey(cluster, meshes)
  const now = parts.clock.now()
  const { id, name } = cluster
  const next = { ...cluster, version: cluster.version + 1, updatedAt: now }
  const former = await tx.clusters.latestDefinition(id)
  const isOwn = accountId === cluster.ownerId
  const definition = isOwn ? wished : withAgentsOf(wished, former?.content.clouds ?? [])
  const wish = { cluster: id, name, version: next.version, issuedAt: now, definition }
  const token = await signCluster(wish, meshes.identity)
  await requireStorage(parts, tx, cluster.ownerId, 2 * token.length, accountId)
  if (!(await tx.clusters.update(next, cluster.version))) throw new ApiError('precondition-failed')
  await tx.clusters.define({ clusterId: id, version: next.version, token, content: definition, createdAt: now })
  if (isOwn) await tx.clusters.approve(id, next.version)
  const data = { name, version: next.version }
  await tellOfThing(tx, next, { at: now, type: 'cluster-changed', actor: accountId, data })
  return next
}

/**
 * Deletes a cluster, with all that is kept for it, whose ETag was checked in this transaction.
 *
 * @throws {ApiError} cluster-deployed
 */
export async function deleteCluster(parts: Parts, tx: Transaction, cluster: StoredCluster): Promise<void> {
  const deployment = await tx.deployments.find(cluster.id)
  if (deployment !== undefined && deployment.state !== 'ended') throw new ApiError('cluster-deployed')
  const event = { at: parts.clock.now(), actor: cluster.ownerId, data: { name: cluster.name } }
  await tellOfThing(tx, cluster, { ...event, type: 'cluster-deleted' })
  await tx.shares.endAll(cluster.id)
  await tx.market.remove(cluster.id)
  await tx.clusters.remove(cluster.id)
  await tx.deployments.abandon(cluster.id)
}

/** The fields that every event of a cluster has when its owner caused it. */
export function eventOf(cluster: StoredCluster, at: number) {
  return { accountId: cluster.ownerId, at, subject: cluster.id, actor: cluster.ownerId }
}
