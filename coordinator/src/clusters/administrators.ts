import { resolveCloud } from '@muster/clusters/definition/definition-clouds.ts'
import type { SignedDefinition } from '@muster/protocol/orders/signed-definition.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { type Caller, decideAccess } from '../access.ts'
import { presentClouds, redactReport } from '../clouds/present.ts'
import { notFound } from '../http/errors/api-error.ts'
import { emitShareEvent } from '../sharing/events.ts'
import { readPerson } from '../sharing/person.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'

/*
 * A cluster's co-administrators are the users on the list that its owner has signed. No request but a signed change can
 * add or remove one.
 */

/** Finds a cluster that the caller owns or co-administers. @throws {ApiError} not-found */
export async function findAdministered(read: Repositories, { accountId }: Caller, id: string): Promise<StoredCluster> {
  const cluster = await read.clusters.byId(id)
  if (cluster === undefined) throw notFound()
  if (cluster.ownerId === accountId || (await read.clusters.administratorsOf(id)).includes(accountId)) return cluster
  throw notFound()
}

/** Updates a cluster's co-administrators from a verified definition, and notifies those who were added or removed. */
export async function syncAdministrators(
  tx: Transaction,
  cluster: StoredCluster,
  { authority }: SignedDefinition,
  event: { readonly at: number; readonly actor: string },
): Promise<void> {
  const listed = (authority.access?.administrators ?? [])
    .map(({ accountId }) => accountId)
    .filter((id) => id !== cluster.ownerId)
  const before = await tx.clusters.administratorsOf(cluster.id)
  const changed = [...new Set(listed).symmetricDifference(new Set(before))]
  if (changed.length === 0) return
  await tx.clusters.setAdministrators(cluster.id, listed)
  for (const [audience, login] of await tx.accounts.loginsOf(changed)) {
    await emitShareEvent(tx, cluster, {
      ...event,
      audience,
      with: login,
      right: listed.includes(audience) ? 'edit' : null,
    })
  }
}

/** The clouds of a cluster's signed definition as its owner sees them, without what concerns her other users and clusters. */
export async function readClusterClouds(
  read: Repositories,
  { id, ownerId }: StoredCluster,
  now: number,
): Promise<readonly Cloud[]> {
  const defined = (await read.clusters.activeDefinition(id))?.content.clouds ?? []
  const owner = { accountId: ownerId, requestedAt: now }
  const peers = defined.flatMap(({ agents = [] }) => agents.map(({ peer }) => peer))
  const stored = await read.clouds.byPeers(decideAccess(await readPerson(read, owner), 'use'), peers)
  const presented = await presentClouds(read, stored, owner)
  return [...new Set(defined.flatMap((cloud) => resolveCloud(cloud, presented) ?? []))].map((cloud) => {
    if (cloud.report === undefined) return cloud
    const users = cloud.owner === undefined ? [] : (cloud.report.users ?? []).map(({ account }) => account)
    return { ...cloud, report: redactReport(users, cloud.report, ({ cluster }) => cluster?.id === id) }
  })
}
