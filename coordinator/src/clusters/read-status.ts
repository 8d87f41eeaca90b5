import { clusterStatus } from '@muster/clusters/status/cluster-status.ts'
import { decodeToken } from '@muster/protocol/orders/signed-definition.ts'
import { readCheckedStatement } from '@muster/protocol/orders/statement.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { DefinitionClaims } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import type { Caller } from '../access.ts'
import type { Parts } from '../parts.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'
import { readDeployment } from './deployment/present.ts'

/**
 * Computes a cluster's status from the agents' latest reports.
 *
 * @param known - the cluster's deployment, if the caller has just read it
 * @returns undefined if another request has deleted the cluster in the meantime
 */
export async function readStatus(
  parts: Parts,
  cluster: StoredCluster,
  by: Pick<Caller, 'accountId'>,
  known?: Deployment,
): Promise<ClusterStatus | undefined> {
  const input = await readStatusInput(parts, cluster, by, known)
  return input && clusterStatus(input)
}

/** Reads the facts from which `readStatus` computes its result. */
export async function readStatusInput(
  parts: Parts,
  cluster: StoredCluster,
  { accountId }: Pick<Caller, 'accountId'>,
  known?: Deployment,
) {
  const { read } = parts.store
  const now = parts.clock.now()
  const deployment = known ?? (await readDeployment(read, cluster.id, now))
  // A cluster that has never been signed has only its saved definition.
  const definition =
    (await read.clusters.activeDefinition(cluster.id)) ?? (await read.clusters.latestDefinition(cluster.id))
  if (definition === undefined) return undefined
  // The next steps are commands, in which a co-administrator has to name the owner.
  const owner = accountId === cluster.ownerId ? undefined : (await read.accounts.byId(cluster.ownerId))?.login
  return {
    name: referenceOf({ owner, name: cluster.name }),
    definition: definition.content,
    createdAt: wireTime(cluster.createdAt),
    deployment,
    wasJoinedByHand: deployment === undefined && (await hasAdmissions(read, cluster.id)),
    now,
    timeoutFactor: parts.clock.timeoutFactor,
  }
}

async function hasAdmissions(read: Repositories, clusterId: string): Promise<boolean> {
  const signed = await read.clusters.signedDefinition(clusterId)
  if (signed === undefined) return false
  const { admissions = [] } = readCheckedStatement('definition', DefinitionClaims, decodeToken(signed.token))
  return admissions.length > 0
}
