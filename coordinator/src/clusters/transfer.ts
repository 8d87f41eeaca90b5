import { type DefinitionTransfer, transferDefinition } from '@muster/clusters/sharing/transfer-definition.ts'
import { readContextName } from '@muster/contexts/context/find-context.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { indexEntry } from '../market/publish.ts'
import type { Parts } from '../parts.ts'
import { requireStorage } from '../storage-quota.ts'
import type { StoredCluster, StoredDefinition } from '../store/clusters/clusters.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { requireMeshes } from './change.ts'

/** Whether clouds may still have machines of a cluster. */
export async function hasMachines(read: Pick<Repositories, 'deployments'>, clusterId: string): Promise<boolean> {
  const deployment = await read.deployments.find(clusterId)
  return deployment !== undefined && deployment.state !== 'ended'
}

/**
 * Transfers a cluster's definition, with all versions, to another account. The cluster gets a new id, so that the old
 * members' certificates are not valid for it. Signatures, costs, history and log are not transferred.
 *
 * @throws {ApiError} cluster-deployed, cluster-name-taken, too-many, quota-exceeded, storage-full, mesh-off
 */
export async function transferCluster(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  ownerId: string,
): Promise<void> {
  const logins = await tx.accounts.loginsOf([cluster.ownerId, ownerId])
  const [from = '', to = ''] = [logins.get(cluster.ownerId), logins.get(ownerId)]
  if (await hasMachines(tx, cluster.id)) {
    throw new ApiError('cluster-deployed', `The cluster cannot be transferred while it has running machines.`, {
      hint: `Ask ${from} to delete them first, or make your own copy of the definition.`,
    })
  }
  const { identity } = requireMeshes(parts)
  if ((await tx.clusters.count(ownerId)) >= parts.limits.clustersPerAccount) throw new ApiError('too-many')
  await requireStorage(parts, tx, ownerId, await tx.storedBytes.ofCluster(cluster.id))
  const updatedAt = parts.clock.now()
  const next = { ...cluster, id: parts.ids('clu'), ownerId, coordinator: identity.peer, updatedAt }
  if (!(await tx.clusters.insert(next))) throw new ApiError('cluster-name-taken')
  for (const { version } of await tx.clusters.versions(cluster.id, { limit: cluster.version })) {
    const former = await tx.clusters.definition(cluster.id, version)
    if (former === undefined) continue
    const definition = transferDefinition(
      former.content,
      await adoptionOf(tx, former, { from, to, formerId: cluster.ownerId, ownerId }),
    )
    await tx.clusters.define({ clusterId: next.id, version, content: definition, createdAt: former.createdAt })
  }
  for (const share of await tx.shares.of(cluster.id)) {
    if (share.audience !== ownerId) await tx.shares.set(next.id, share)
  }
  await tx.market.move(cluster.id, { id: next.id, ownerId })
  await indexEntry(tx, next.id)
  await tx.shares.endAll(cluster.id)
  await tx.clusters.remove(cluster.id)
  await tx.deployments.abandon(cluster.id)
}

/** Finds which of the definition's contexts have also been transferred to the new owner. */
async function adoptionOf(
  tx: Transaction,
  { content }: StoredDefinition,
  names: Pick<DefinitionTransfer, 'from' | 'to'> & { readonly formerId: string; readonly ownerId: string },
): Promise<DefinitionTransfer> {
  const { from, to, formerId, ownerId } = names
  const taken = new Set<string>()
  for (const { context = '' } of content.services) {
    const { owner = from, name = '' } = readContextName(context) ?? {}
    // A matching name is not enough: the context was transferred only if the previous owner no longer has it.
    if (owner !== from || (await tx.contexts.nameIsTaken(formerId, name, ''))) continue
    if (await tx.contexts.nameIsTaken(ownerId, name, '')) taken.add(name)
  }
  return { from, to, hasContext: (name) => taken.has(name) }
}
