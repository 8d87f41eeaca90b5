import { chooseSlot, pendingSlots, SlotError, type SlotInput, takenSlots } from '@muster/clusters/definition/slots.ts'
import { MeshError } from '@muster/mesh/mesh-error.ts'
import { TOKEN_TTL_MS } from '@muster/mesh/trust/join-token.ts'
import type { ClusterSlot, JoinToken, NewClusterMachine } from '@muster/protocol/wire/clusters/clusters.ts'
import { createKeyedMutex } from '@muster/runtime/async/mutex.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import { wireTime } from '../wire-time.ts'
import { eventOf, requireMeshes, requireSameKey } from './change.ts'
import { readOwnRevocations } from './revoke.ts'

/** Maximum addresses in a join section. The best come first. */
const MAX_ADDRESSES = 8

/**
 * Issues a join token for one machine. Calls for the same cluster are serialized, so that no slot is assigned twice.
 */
export type AuthorizeMachine = (cluster: StoredCluster, input: NewClusterMachine) => Promise<JoinToken>

/** Creates the function that issues join tokens. */
export function createAuthorizeMachine(parts: Parts): AuthorizeMachine {
  const mutex = createKeyedMutex()
  return (cluster, input) => mutex(cluster.id, () => authorize(parts, cluster, input))
}

async function authorize(parts: Parts, cluster: StoredCluster, input: NewClusterMachine): Promise<JoinToken> {
  const meshes = requireMeshes(parts)
  const { read } = parts.store
  const stored = await read.clusters.activeDefinition(cluster.id)
  if (stored === undefined) throw new ApiError('not-signed')
  requireSameKey(cluster, meshes)
  const node = meshes.node(cluster.id)
  const issuer = node?.issuer()
  const addresses = meshes.addresses().slice(0, MAX_ADDRESSES)
  if (node === undefined || issuer === undefined || addresses.length === 0)
    throw new ApiError('mesh-off', meshes.problem())
  const now = parts.clock.now()
  const revoked = await readOwnRevocations(read, cluster)
  const facts = {
    definition: stored.content,
    entries: issuer.entries(),
    isRevoked: (peer: string) => revoked.peers.has(peer),
    now,
  }
  if (pendingSlots(facts.entries, now).length >= parts.limits.awaitedPerCluster) throw new ApiError('too-many')
  const slot = slotFor(input, facts)
  // After a restore from a backup, the journal may lack machines that are members.
  const used = new Set([...takenSlots(facts), ...node.mesh.members().map((member) => member.slot)].map(keyOf))
  const admissions = node.mesh.definition()?.admissions ?? []
  const unusedAdmissions = admissions.filter((admission) => !used.has(keyOf(admission))).map(({ key }) => key)
  const token = await issuer.issueToken(slot).catch((cause: unknown) => {
    if (!(cause instanceof MeshError)) throw cause
    throw new ApiError('unavailable', cause.message, { cause })
  })
  const expiresAt = now + TOKEN_TTL_MS
  await parts.store.write((tx) =>
    tx.events.append({
      ...eventOf(cluster, now),
      type: 'machine-authorized',
      data: { name: cluster.name, ...slot },
    }),
  )
  return { ...slot, expiresAt: wireTime(expiresAt), addresses, token: token.reveal(), unusedAdmissions }
}

function keyOf({ service, cloud, slot, generation }: ClusterSlot): string {
  return [service, cloud, slot, generation].join(' ')
}

/** @throws {ApiError} no-such-slot, no-free-slot */
function slotFor(input: NewClusterMachine, facts: SlotInput): ClusterSlot {
  try {
    return chooseSlot(input, facts)
  } catch (cause) {
    if (!(cause instanceof SlotError)) throw cause
    throw new ApiError(cause.code, cause.message, { cause })
  }
}
