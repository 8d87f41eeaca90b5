import { isSameMachine, joinedSlots, pendingSlots } from '@muster/clusters/definition/slots.ts'
import { clusterStatus } from '@muster/clusters/status/cluster-status.ts'
import type { ManualMachine } from '@muster/clusters/status/machine-status.ts'
import { TOKEN_TTL_MS } from '@muster/mesh/trust/join-token.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Caller } from '../access.ts'
import type { Parts } from '../parts.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import { wireTime } from '../wire-time.ts'
import { readDeployment } from './deployment/present.ts'
import { readOwnRevocations } from './revoke.ts'

/**
 * Computes a cluster's status from the agents' latest reports and the coordinator's view of the mesh.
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
    manualMachines: await readManualMachines(parts, cluster, now),
    now,
    timeoutFactor: parts.clock.timeoutFactor,
  }
}

/** Lists the machines that the coordinator has authorized and that have not been revoked or replaced. */
async function readManualMachines(
  { meshes, store }: Parts,
  cluster: StoredCluster,
  now: number,
): Promise<readonly ManualMachine[]> {
  const node = meshes?.node(cluster.id)
  const entries = node?.issuer()?.entries() ?? []
  if (node === undefined || entries.length === 0) return []
  const { mesh } = node
  const revoked = await readOwnRevocations(store.read, cluster)
  const members = new Map(mesh.members().map((member) => [member.peer, member]))
  const healthOf = new Map(mesh.services().flatMap((name) => mesh.resolve(name).map((one) => [one.owner, one.health])))
  const joinedAt = new Map(entries.flatMap((entry) => (entry.type === 'used' ? [[entry.peer, entry.usedAt]] : [])))
  const isMember = mesh.phase().phase === 'member'
  const signed = mesh.definition()
  const joined = joinedSlots(entries)
    .filter(({ peer }) => !revoked.peers.has(peer))
    .map((slot): ManualMachine => {
      const { status, isDraining = false, address, lastSeenAgoMs, connection } = members.get(slot.peer) ?? {}
      const lastSeenAt = lastSeenAgoMs === undefined ? undefined : now - lastSeenAgoMs
      const isDropped = signed?.admissions.every((admission) => !isSameMachine(admission, slot)) === true
      // The mesh forgets a dropped member, so the latest signature is the best estimate of when that happened.
      const changedAt = isDropped ? Math.min(now, Date.parse(signed.signedAt)) : joinedAt.get(slot.peer)
      const since = (status === 'alive' ? connection?.openedAt : lastSeenAt) ?? changedAt ?? now
      const liveness = isMember ? (status ?? 'unknown') : 'unknown'
      return {
        ...slot,
        liveness,
        isDraining,
        isDropped,
        address,
        health: healthOf.get(slot.peer),
        since: wireTime(Math.round(since)),
      }
    })
  const awaited = pendingSlots(entries, now).map(
    ({ expiresAt, ...slot }): ManualMachine => ({
      ...{ ...slot, peer: undefined, liveness: 'unknown', isDraining: false, address: undefined, health: undefined },
      since: wireTime(expiresAt - TOKEN_TTL_MS),
    }),
  )
  return [...joined, ...awaited]
}
