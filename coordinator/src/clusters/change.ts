import { findPlainSecrets, formatPlainSecretHint } from '@muster/clusters/deploy/fill-contexts.ts'
import { readContextName } from '@muster/contexts/context/find-context.ts'
import type { Cluster, ClusterDefinition, ClusterService, NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { type Caller, decideAccess } from '../access.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { etagOf } from '../http/etag.ts'
import type { IdempotentResponse } from '../http/idempotency.ts'
import type { Parts } from '../parts.ts'
import { emitResourceEvent } from '../sharing/events.ts'
import { readPerson } from '../sharing/person.ts'
import { requireStorage } from '../storage-quota.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import type { ClusterMeshes } from './mesh/meshes.ts'
import { presentCluster, withAgentsOf } from './present.ts'
import { requireValidDefinition } from './validate-definition.ts'

/** Returns the meshes. @throws {ApiError} mesh-off */
export function requireMeshes(parts: Parts): ClusterMeshes {
  if (parts.meshes === undefined) throw new ApiError('mesh-off')
  return parts.meshes
}

/** Requires that the cluster's members trust the coordinator's current key. @throws {ApiError} key-changed */
export function requireSameKey(cluster: StoredCluster, meshes: ClusterMeshes): void {
  if (cluster.coordinator === meshes.identity.peer) return
  throw new ApiError(
    'key-changed',
    `The cluster’s members trust the key ${cluster.coordinator}, not ${meshes.identity.peer}.`,
  )
}

/**
 * Creates a cluster with version 1 of its definition.
 *
 * @throws {ApiError} mesh-off, invalid-cluster, cluster-name-taken, too-many, quota-exceeded, storage-full
 */
export async function createCluster(
  parts: Parts,
  tx: Transaction,
  ownerId: string,
  input: NewCluster,
): Promise<IdempotentResponse<Cluster>> {
  const { identity } = requireMeshes(parts)
  if ((await tx.clusters.count(ownerId)) >= parts.limits.clustersPerAccount) throw new ApiError('too-many')
  const now = parts.clock.now()
  const { name, ...definition } = input
  const cluster: StoredCluster = {
    id: parts.ids('clu'),
    ownerId,
    name,
    coordinator: identity.peer,
    version: 1,
    createdAt: now,
    updatedAt: now,
  }
  requireValidDefinition(definition, identity.peer)
  await requireNoPlainSecrets(tx, { accountId: ownerId, requestedAt: now }, definition)
  await requireStorage(parts, tx, ownerId, JSON.stringify(definition).length)
  if (!(await tx.clusters.insert(cluster))) throw new ApiError('cluster-name-taken')
  await tx.clusters.define({ clusterId: cluster.id, version: 1, content: definition, createdAt: now })
  await tx.events.append({ ...eventOf(cluster, now), type: 'cluster-created', data: { name } })
  const headers = { etag: etagOf(cluster.id, 1), location: `/api/v2/clusters/${cluster.id}` }
  return { status: 201, headers, body: presentCluster(cluster, definition) }
}

/**
 * Saves a new version of a definition, which has no effect on the cluster until a client signs it. The caller must have
 * checked the ETag in this transaction. Only the owner can change the agents that admit members.
 *
 * @throws {ApiError} mesh-off, invalid-cluster, quota-exceeded, storage-full
 */
export async function saveDefinition(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  desired: ClusterDefinition,
  accountId: string,
): Promise<StoredCluster> {
  const { identity } = requireMeshes(parts)
  const now = parts.clock.now()
  const { id, name } = cluster
  const next = { ...cluster, version: cluster.version + 1, updatedAt: now }
  const former = await tx.clusters.latestDefinition(id)
  const isOwn = accountId === cluster.ownerId
  const definition = isOwn ? desired : withAgentsOf(desired, former?.content.clouds ?? [])
  requireValidDefinition(definition, identity.peer)
  await requireNoPlainSecrets(tx, { accountId: cluster.ownerId, requestedAt: now }, definition)
  await requireStorage(parts, tx, cluster.ownerId, JSON.stringify(definition).length, accountId)
  if (!(await tx.clusters.update(next, cluster.version))) throw new ApiError('precondition-failed')
  await tx.clusters.define({ clusterId: id, version: next.version, content: definition, createdAt: now })
  const data = { name, version: next.version }
  await emitResourceEvent(tx, next, { at: now, type: 'cluster-changed', actor: accountId, data })
  return next
}

/**
 * Deletes a cluster and all its data. The caller must have checked the ETag in this transaction.
 *
 * @throws {ApiError} cluster-deployed
 */
export async function deleteCluster(parts: Parts, tx: Transaction, cluster: StoredCluster): Promise<void> {
  const deployment = await tx.deployments.find(cluster.id)
  if (deployment !== undefined && deployment.state !== 'ended') throw new ApiError('cluster-deployed')
  const event = { at: parts.clock.now(), actor: cluster.ownerId, data: { name: cluster.name } }
  await emitResourceEvent(tx, cluster, { ...event, type: 'cluster-deleted' })
  await tx.shares.endAll(cluster.id)
  await tx.market.remove(cluster.id)
  await tx.clusters.remove(cluster.id)
  await tx.deployments.abandon(cluster.id)
}

/** Returns the common fields of a cluster event caused by the owner. */
export function eventOf(cluster: StoredCluster, at: number) {
  return { accountId: cluster.ownerId, at, subject: cluster.id, actor: cluster.ownerId }
}

/**
 * Refuses to store a definition that contains the value of a `secret` parameter. Contexts that the coordinator cannot
 * read are checked by the client when it deploys.
 *
 * @param owner - the cluster's owner, whose contexts the definition refers to
 * @throws {ApiError} invalid-cluster
 */
async function requireNoPlainSecrets(
  read: Repositories,
  owner: Caller,
  { services }: ClusterDefinition,
): Promise<void> {
  for (const [index, service] of services.entries()) {
    const text = service.parameters === undefined ? undefined : await contextOf(read, owner, service)
    const errors = findPlainSecrets(text ?? '', service).map((key) => ({
      pointer: `/services/${index}/parameters/${key}`,
      detail: `is a secret, and a definition is stored as plain text. ${formatPlainSecretHint(key)}`,
    }))
    if (errors.length > 0) throw new ApiError('invalid-cluster', undefined, { errors })
  }
}

async function contextOf(read: Repositories, caller: Caller, { context = '' }: ClusterService) {
  const { owner, name, version } = readContextName(context) ?? {}
  if (name === undefined) return undefined
  const person = await readPerson(read, caller)
  const isOwn = owner === undefined || (await read.accounts.byLogin(owner))?.id === caller.accountId
  const filter = isOwn ? { name } : { name, from: { login: owner } }
  const [found] = await read.contexts.list(decideAccess(person, 'read'), filter, { limit: 1 })
  return found && (await read.versions.body(found.id, version ?? found.latest.version))
}
