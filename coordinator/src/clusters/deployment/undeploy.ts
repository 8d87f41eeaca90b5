import { ApiError } from '../../http/errors/api-error.ts'
import type { Parts } from '../../parts.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'
import type { StoredDeployment } from '../../store/clusters/deployments.ts'
import type { Transaction } from '../../store/store.ts'
import { cloudTopic } from '../../topics.ts'
import { nextRevision, noneOf } from './revision.ts'
import { settleDeployment } from './settle.ts'
import { signRevision } from './sign.ts'

/**
 * Deletes all machines of a cluster. Repeated calls only write off more clouds.
 *
 * @param forgotten - names of clouds whose agents are permanently gone
 * @throws {ApiError} not-deployed; invalid-request - a name is not one of the cluster's clouds; mesh-off, key-changed
 */
export async function undeployCluster(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  forgotten: readonly string[],
): Promise<void> {
  const before = await tx.deployments.find(cluster.id)
  if (before === undefined) throw new ApiError('not-deployed')
  if (before.state === 'ended') return
  const served = await tx.deployedClouds.ofCluster(cluster.id)
  const unknown = forgotten.filter((name) => !served.some((cloud) => cloud.name === name))
  if (unknown.length > 0) {
    throw new ApiError('invalid-request', `The cluster has no machines in a cloud named ${unknown.join(', ')}.`)
  }
  const left = served.filter(({ name, state }) => state !== 'forgotten' && !forgotten.includes(name))
  for (const cloud of served) await tx.deployedClouds.setState(cloud, left.includes(cloud) ? 'leaving' : 'forgotten')
  // Writing off every cloud works even without the key that the agents trust.
  const isSigned = left.length > 0 || parts.meshes?.identity.peer === cluster.coordinator
  if (before.state === 'running') {
    const next = { ...before, revision: nextRevision(before, served) }
    if (isSigned) await saveFinalRevision(parts, tx, cluster, next)
    else await tx.deployments.setState(cluster.id, 'ending')
  }
  for (const { cloudId } of served) tx.notify(cloudTopic(cloudId))
  await settleDeployment(parts, tx, cluster.id, cluster.ownerId)
}

/** Saves the final revision. It keeps the deployed definition, because a newer one may not list all of the agents. */
async function saveFinalRevision(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  next: StoredDeployment,
): Promise<void> {
  const last = await tx.deployments.order(cluster.id)
  if (last === undefined) throw new ApiError('not-deployed')
  const { revision, definitionVersion } = next
  const machines = noneOf(next.machines)
  const signed = await signRevision(parts, tx, cluster, {
    revision,
    definitionVersion,
    isEnding: true,
    machines,
    drained: [],
    pausedAt: null,
    leaving: [],
    destination: null,
    bundle: null,
  })
  const { definition, document } = last
  const bundle = await tx.deployments.bundle(cluster.id)
  await tx.deployments.save(
    { ...next, state: 'ending', machines, drained: [], changedAt: parts.clock.now() },
    { signed, definition, document, bundle },
  )
}
