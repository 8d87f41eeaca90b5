import { type Adoption, adoptDefinition } from '@muster/clusters/definition/adopt-definition.ts'
import { readContextName } from '@muster/contexts/context/find-context.ts'
import { ApiError } from '../http/api-error.ts'
import { indexEntry } from '../market/publish.ts'
import type { Parts } from '../parts.ts'
import { requireStorage } from '../storage-quota.ts'
import type { StoredCluster, StoredDefinition } from '../store/clusters.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { requireMeshes } from './change.ts'
import { signCluster } from './sign-definition.ts'

/** Whether clouds may still have machines of a cluster. */
export async function hasMachines(read: Pick<Repositories, 'deployments'>, clusterId: string): Promise<boolean> {
  const deployment = await read.deployments.find(clusterId)
  return deployment !== undefined && deployment.state !== 'ended'
}

/**
 * Gives the definition of a cluster, with all its versions, to another account. It becomes a cluster with an id of its own: who has
 * joined the old one holds certificates for that, and must not be a member of this one. Costs, history and log end with the old one.
 *
 * @throws {ApiError} cluster-deployed, cluster-name-taken, too-many, quota-exceeded, storage-full, mesh-off
 */
export async function giveCluster(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  ownerId: string,
): Promise<void> {
  const logins = await tx.accounts.loginsOf([cluster.ownerId, ownerId])
  const [from = '', to = ''] = [logins.get(cluster.ownerId), logins.get(ownerId)]
  if (await hasMachines(tx, cluster.id)) {
    throw new ApiError('cluster-deployed', `Its machines run, and stay with ${from}.`, {
      hint: `Ask ${from} to end them first, or make your own copy of the definition.`,
    })
  }
  const { identity } = requireMeshes(parts)
  if ((await tx.clusters.count(ownerId)) >= parts.limits.clustersPerAccount) throw new ApiError('too-many')
  await requireStorage(parts, tx, ownerId, await tx.storedBytes.ofCluster(cluster.id))
  const updatedAt = parts.clock.now()
  const next = { ...cluster, id: parts.ids('clu'), ownerId, coordinator: identity.peer, updatedAt }
  if (!(await tx.clusters.insert(next))) throw new ApiError('cluster-name-taken')
  for (let version = 1; version <= cluster.version; version += 1) {
    const former = await tx.clusters.definition(cluster.id, version)
    if (former === undefined) continue
    const definition = adoptDefinition(
      former.content,
      await adoptionOf(tx, former, { from, to, formerId: cluster.ownerId, ownerId }),
    )
    const wish = { cluster: next.id, name: next.name, version, issuedAt: updatedAt, definition }
    const token = await signCluster(wish, identity)
    await tx.clusters.define({ clusterId: next.id, version, token, content: definition, createdAt: former.createdAt })
  }
  // A transfer approves nothing: the latest version may come from a third person.
  await tx.clusters.approve(next.id, (await tx.clusters.approvedDefinition(cluster.id))?.version ?? 1)
  for (const share of await tx.shares.of(cluster.id)) {
    if (share.audience !== ownerId) await tx.shares.set(next.id, share)
  }
  await tx.clusterOrigins.move(cluster.id, next.id)
  await tx.market.move(cluster.id, { id: next.id, ownerId })
  await indexEntry(tx, next.id)
  await tx.shares.endAll(cluster.id)
  await tx.clusters.remove(cluster.id)
  await tx.deployments.abandon(cluster.id)
}

/** Looks up which contexts the new owner has, too. */
async function adoptionOf(
  tx: Transaction,
  { content }: StoredDefinition,
  names: Pick<Adoption, 'from' | 'to'> & { readonly formerId: string; readonly ownerId: string },
): Promise<Adoption> {
  const { from, to, formerId, ownerId } = names
  const taken = new Set<string>()
  for (const { context = '' } of content.services) {
    const { owner = from, name = '' } = readContextName(context) ?? {}
    // A context of this name may also be another one: only what the former owner has no longer was taken over.
    if (owner !== from || (await tx.contexts.nameIsTaken(formerId, name, ''))) continue
    if (await tx.contexts.nameIsTaken(ownerId, name, '')) taken.add(name)
  }
  return { from, to, hasContext: (name) => taken.has(name) }
}
