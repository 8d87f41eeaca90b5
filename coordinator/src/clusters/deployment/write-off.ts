import { ApiError } from '../../http/errors/api-error.ts'
import type { Parts } from '../../parts.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'
import type { Transaction } from '../../store/store.ts'
import { cloudTopic } from '../../topics.ts'
import { settleDeployment } from './settle.ts'

/**
 * Stops waiting for clouds whose agents are permanently gone. Nothing is signed, so no agent deletes anything because of
 * it. If an agent comes back with a cluster that was never ended, the cluster is listed again.
 *
 * @throws {ApiError} not-deployed; invalid-request - a name is not one of the cluster's clouds; cluster-deployed - the
 * cluster would keep running in another cloud
 */
export async function writeOffClouds(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  names: readonly string[],
): Promise<void> {
  const deployment = await tx.deployments.find(cluster.id)
  if (deployment === undefined) throw new ApiError('not-deployed')
  if (deployment.state === 'ended') return
  const served = await tx.deployedClouds.ofCluster(cluster.id)
  const unknown = names.filter((name) => !served.some((cloud) => cloud.name === name))
  if (unknown.length > 0) {
    throw new ApiError('invalid-request', `The cluster has no machines in a cloud named ${unknown.join(', ')}.`)
  }
  const named = served.filter(({ name }) => names.includes(name))
  if (named.some(({ state }) => state === 'serving')) {
    const others = served.filter((part) => part.state === 'serving' && !named.includes(part)).map(({ name }) => name)
    if (others.length > 0) {
      throw new ApiError('cluster-deployed', `The cluster is still running in ${others.join(', ')}.`, {
        hint: 'Delete the cluster, or deploy it without the clouds that are gone.',
      })
    }
    await tx.deployments.setState(cluster.id, 'ending')
  }
  for (const part of named) {
    await tx.deployedClouds.setState(part, { state: 'forgotten', finalRevision: part.finalRevision })
    tx.notify(cloudTopic(part.cloudId))
  }
  await settleDeployment(parts, tx, cluster.id, cluster.ownerId)
}
