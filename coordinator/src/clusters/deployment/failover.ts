import { machinesAfterFailovers } from '@muster/clusters/failover/failovers.ts'
import { isFailoverSigned } from '@muster/mesh/trust/failover.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { AgentExchange } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Failover } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Parts } from '../../parts.ts'
import type { EnrolledCloud } from '../../store/clouds/clouds.ts'
import type { Transaction } from '../../store/store.ts'
import { reviseDeployment } from './change.ts'

/** Failovers by cluster id. */
export type FailoversByCluster = ReadonlyMap<string, readonly Failover[]>

/** Groups the submitted failovers by cluster, and drops those without a valid agent signature. */
export function verifyFailovers(reported: NonNullable<AgentExchange['failovers']>): FailoversByCluster {
  const signed = reported.filter(({ cluster, failover }) => isFailoverSigned(cluster, failover))
  const byCluster = Map.groupBy(signed, ({ cluster }) => cluster)
  return new Map(Array.from(byCluster, ([cluster, all]) => [cluster, all.map(({ failover }) => failover)]))
}

/**
 * Creates the next revision after agents have moved a singleton to another cloud, so that users see its new location
 * and later changes start from there. Every agent submits the failover; repeats are ignored.
 */
export async function recordFailovers(
  parts: Parts,
  tx: Transaction,
  { id: cloudId, agent }: EnrolledCloud,
  clusterId: string,
  failovers: readonly Failover[],
): Promise<void> {
  const cluster = await tx.clusters.byId(clusterId)
  const before = await tx.deployments.find(clusterId)
  const part = await tx.deployedClouds.find({ clusterId, cloudId })
  const definition = decodeJson(ClusterDefinition, (await tx.deployments.order(clusterId))?.document)
  if (cluster === undefined || definition === undefined || part?.peer !== agent.peer) return
  if (before?.state !== 'running' || parts.meshes?.identity.peer !== cluster.coordinator) return
  const machines = machinesAfterFailovers({ ...before, definition }, failovers)
  if (machines !== before.machines) await reviseDeployment(parts, tx, cluster, { ...before, machines })
}
