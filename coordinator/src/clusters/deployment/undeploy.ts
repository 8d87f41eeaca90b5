import { ApiError } from '../../http/api-error.ts'
import type { Parts } from '../../parts.ts'
import type { StoredCluster } from '../../store/clusters.ts'
import type { StoredDeployment } from '../../store/deployments.ts'
import type { Transaction } from '../../store/store.ts'
import { cloudTopic } from '../../topics.ts'
import { nextRevision, noneOf } from './revision.ts'
import { settleDeployment } from './settle.ts'
import { signRevision } from './sign.ts'

/**
 * Ends all machines of a cluster. Repeated, it only writes further clouds off.
 *
 * @param forgotten - names of clouds whose agents never come back
 * @throws {ApiError} not-deployed; invalid-request - a name is none of its clouds; mesh-off, key-changed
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
    throw new ApiError('invalid-request', `The cluster has no machines in a cloud called ${unknown.join(', ')}.`)
  }
  const left = served.filter(({ name, state }) => state !== 'forgotten' && !forgotten.includes(name))
  for (const cloud of served) await tx.deployedClouds.setState(cloud, left.includes(cloud) ? 'leaving' : 'forgotten')
  // Without the key that its agents trust, a cluster can still be written off as a whole.
  const isSigned = left.length > 0 || parts.meshes?.identity.peer === cluster.coordinator
  if (before.state === 'running') {
    const next = { ...before, revision: nextRevision(before, served) }
    if (isSigned) await publishEnd(parts, tx, cluster, next)
    else await tx.deployments.setState(cluster.id, 'ending')
  }
  for (const { cloudId } of served) tx.notify(cloudTopic(cloudId))
  await settleDeployment(parts, tx, cluster.id, cluster.ownerId)
}

/** The last revision comes with the definition of the one before: a newer one may no longer name all of its agents. */
async function publishEnd(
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
