import { currentMachines } from '@muster/clusters/failover/hand-overs.ts'
import { isHandOverSigned } from '@muster/mesh/trust/hand-over.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { AgentExchange } from '@muster/protocol/wire/cloud-agents.ts'
import { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { Failover } from '@muster/protocol/wire/deployments.ts'
import type { Parts } from '../../parts.ts'
import type { EnrolledCloud } from '../../store/clouds.ts'
import type { Transaction } from '../../store/store.ts'
import { reviseDeployment } from './change.ts'

/** By id of the cluster. */
export type HandOversByCluster = ReadonlyMap<string, readonly Failover[]>

/** Sorts what an agent has handed in; what no agent has signed is left out. */
export function checkHandOvers(told: NonNullable<AgentExchange['failovers']>): HandOversByCluster {
  const signed = told.filter(({ cluster, failover }) => isHandOverSigned(cluster, failover))
  const byCluster = Map.groupBy(signed, ({ cluster }) => cluster)
  return new Map(Array.from(byCluster, ([cluster, all]) => [cluster, all.map(({ failover }) => failover)]))
}

/**
 * Makes the next revision of a cluster whose agents have given a machine to another cloud, so that people see where it
 * is and go on from there. Each agent hands it in; the second time, nothing happens.
 */
export async function takeHandOvers(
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
  const machines = currentMachines({ ...before, definition }, failovers)
  if (machines !== before.machines) await reviseDeployment(parts, tx, cluster, { ...before, machines })
}
