import { replaceLostMachine } from '@muster/clusters/failover/singletons.ts'
import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeploymentChange, DrainedMachines, ReplacedMachine } from '@muster/protocol/wire/clusters/deployments.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import type { Parts } from '../../parts.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'
import type { StoredDeployedCloud } from '../../store/clusters/deployed-clouds.ts'
import type { StoredDeployment } from '../../store/clusters/deployments.ts'
import type { Transaction } from '../../store/store.ts'
import { cloudTopic } from '../../topics.ts'
import { nextRevision } from './revision.ts'
import { settleDeployment } from './settle.ts'
import { signRevision } from './sign.ts'

/**
 * Drains, moves or replaces machines, or pauses the cluster, and notifies the agents. The definition stays as deployed,
 * even if a newer version has been saved.
 *
 * @throws {ApiError} not-deployed, deployment-changed, mesh-off, key-changed, invalid-deployment
 */
export async function changeDeployment(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  { after, drained, isPaused, leaving, destination, replaced }: DeploymentChange,
): Promise<void> {
  const before = await tx.deployments.find(cluster.id)
  if (before === undefined) throw new ApiError('not-deployed')
  if (after !== before.revision) throw new ApiError('deployment-changed')
  if (before.state !== 'running') throw new ApiError('invalid-deployment', 'The cluster’s machines are being deleted.')
  const now = parts.clock.now()
  await reviseDeployment(parts, tx, cluster, {
    ...before,
    machines: replaced === undefined ? before.machines : await withReplaced(tx, before, replaced),
    drained: drained ?? before.drained,
    pausedAt: pausedSince(before, isPaused, now),
    ...(leaving === undefined ? {} : { leaving, destination: destination ?? null }),
  })
}

/** @throws {ApiError} invalid-deployment */
async function withReplaced(tx: Transaction, before: StoredDeployment, replaced: ReplacedMachine) {
  const definition = decodeJson(ClusterDefinition, (await tx.deployments.order(before.clusterId))?.document)
  if (definition === undefined) throw new ApiError('not-deployed')
  try {
    return replaceLostMachine({ ...before, definition }, replaced)
  } catch (error) {
    if (error instanceof DeployError) throw new ApiError('invalid-deployment', `${error.message}. ${error.hint ?? ''}`)
    throw error
  }
}

/** Returns a deployment's pause time after a change. @param isPaused - undefined leaves it unchanged */
export function pausedSince(
  { pausedAt }: Pick<StoredDeployment, 'pausedAt'>,
  isPaused: boolean | undefined,
  now: number,
): number | null {
  if (isPaused === undefined) return pausedAt
  return isPaused ? (pausedAt ?? now) : null
}

/**
 * Creates the next revision of a running deployment, with the same definition and contexts.
 *
 * @param desired - the current deployment with the changes applied
 * @returns the new revision number
 * @throws {ApiError} not-deployed, mesh-off, key-changed, invalid-deployment
 */
export async function reviseDeployment(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  desired: StoredDeployment,
): Promise<number> {
  const texts = await tx.deployments.order(cluster.id)
  if (texts === undefined) throw new ApiError('not-deployed')
  const served = await tx.deployedClouds.ofCluster(cluster.id)
  const bundle = await tx.deployments.bundle(cluster.id)
  const next = { ...desired, revision: nextRevision(desired, served), drained: withoutGone(desired.drained, served) }
  const signed = await signRevision(parts, tx, cluster, { ...next, isEnding: false, bundle })
  const { definition, document } = texts
  await tx.deployments.save({ ...next, changedAt: parts.clock.now() }, { signed, definition, document, bundle })
  for (const { cloudId } of served) tx.notify(cloudTopic(cloudId))
  await settleDeployment(parts, tx, cluster.id, cluster.ownerId)
  return next.revision
}

/** Returns the drained machines that still exist according to the agents' latest reports. */
export function withoutGone(
  drained: Readonly<DrainedMachines>,
  served: readonly Pick<StoredDeployedCloud, 'name' | 'report'>[],
): DrainedMachines {
  return drained.filter(({ service, cloud, slot, generation }) =>
    served.some(
      ({ name, report }) =>
        name === cloud &&
        report.machines.some((one) => one.service === service && one.slot === slot && one.generation === generation),
    ),
  )
}
