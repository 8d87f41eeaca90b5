import { awaitedSlots, chooseSlot, SlotError, type SlotFacts } from '@muster/clusters/definition/slots.ts'
import { renderAdmission } from '@muster/contexts/join/join-section.ts'
import { MeshError } from '@muster/mesh/fault.ts'
import { TOKEN_LIFE_MS } from '@muster/mesh/trust/join-token.ts'
import type { AuthorizedMachine, ClusterSlot, NewClusterMachine } from '@muster/protocol/wire/clusters.ts'
import { createKeyedMutex } from '@muster/runtime/async/mutex.ts'
import { ApiError } from '../http/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredCluster } from '../store/clusters.ts'
import { wireTime } from '../wire-time.ts'
import { eventOf, requireMeshes, requireSameKey } from './change.ts'
import { readOwnRevocations } from './revoke.ts'

/** Addresses in a section; the best come first. */
const MAX_ADDRESSES = 8

/** Lets one machine of a cluster join. Calls for one cluster take turns, so that no two get one place. */
export type AuthorizeMachine = (cluster: StoredCluster, wish: NewClusterMachine) => Promise<AuthorizedMachine>

/** Creates what authorizes machines. */
export function createAuthorizeMachine(parts: Parts): AuthorizeMachine {
  const mutex = createKeyedMutex()
  return (cluster, wish) => mutex(cluster.id, () => authorize(parts, cluster, wish))
}

async function authorize(parts: Parts, cluster: StoredCluster, wish: NewClusterMachine): Promise<AuthorizedMachine> {
  const meshes = requireMeshes(parts)
  requireSameKey(cluster, meshes)
  const node = meshes.node(cluster.id)
  const issuer = node?.issuer()
  const definition = await parts.store.read.clusters.activeDefinition(cluster.id)
  const addresses = meshes.addresses().slice(0, MAX_ADDRESSES)
  if (definition === undefined) throw new ApiError('not-found')
  if (issuer === undefined || addresses.length === 0) throw new ApiError('mesh-off', meshes.problem())
  const now = parts.clock.now()
  const revoked = await readOwnRevocations(parts.store.read, cluster)
  if (awaitedSlots(issuer.entries(), now).length >= parts.limits.awaitedPerCluster) throw new ApiError('too-many')
  const slot = slotFor(wish, {
    definition: definition.content,
    entries: issuer.entries(),
    isRevoked: (peer) => revoked.peers.has(peer),
    now,
  })
  const token = await issuer.issueToken(slot).catch((cause: unknown) => {
    if (!(cause instanceof MeshError)) throw cause
    throw new ApiError('unavailable', cause.message, { cause })
  })
  const expiresAt = now + TOKEN_LIFE_MS
  await parts.store.write((tx) =>
    tx.events.append({
      ...eventOf(cluster, now),
      type: 'machine-authorized',
      data: { name: cluster.name, ...slot },
    }),
  )
  const { peer } = meshes.identity
  return {
    ...slot,
    expiresAt: wireTime(expiresAt),
    issuer: peer,
    addresses,
    section: renderAdmission({ cluster: cluster.id, coordinator: peer, issuer: peer, addresses, token }).reveal(),
  }
}

/** @throws {ApiError} no-such-place, no-free-place */
function slotFor(wish: NewClusterMachine, facts: SlotFacts): ClusterSlot {
  try {
    return chooseSlot(wish, facts)
  } catch (cause) {
    if (!(cause instanceof SlotError)) throw cause
    throw new ApiError(cause.code, cause.message, { cause })
  }
}
