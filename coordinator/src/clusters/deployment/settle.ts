import type { Parts } from '../../parts.ts'
import type { StoredDeployedCloud } from '../../store/clusters/deployed-clouds.ts'
import type { Transaction } from '../../store/store.ts'
import { eventOf } from '../change.ts'

/**
 * Whether an agent has confirmed that an ending cluster has no machines left in its cloud.
 *
 * @param revision - the final revision for that cloud
 */
export function isGone(
  { state, reportedRevision, machineCount }: Pick<StoredDeployedCloud, 'state' | 'reportedRevision' | 'machineCount'>,
  revision: number,
): boolean {
  return state !== 'serving' && (reportedRevision ?? 0) >= revision && machineCount === 0
}

/**
 * Records a deployment event. An ending deployment becomes `ended` once every cloud is empty or written off.
 *
 * @param actor - the account or cloud that caused the change
 */
export async function settleDeployment(parts: Parts, tx: Transaction, clusterId: string, actor: string): Promise<void> {
  const deployment = await tx.deployments.find(clusterId)
  const cluster = await tx.clusters.byId(clusterId)
  // A written-off agent has come back after its cluster was deleted.
  if (deployment === undefined || cluster === undefined) return
  const { state, revision } = deployment
  const isOver =
    state === 'ending' &&
    (await tx.deployedClouds.ofCluster(clusterId)).every(
      (one) => one.state === 'forgotten' || isGone(one, one.farewellRevision ?? revision),
    )
  if (isOver) await tx.deployments.setState(clusterId, 'ended')
  await tx.events.append({
    ...eventOf(cluster, parts.clock.now()),
    type: isOver ? 'deployment-ended' : 'deployment-changed',
    actor,
    data: { name: cluster.name, revision },
  })
}
