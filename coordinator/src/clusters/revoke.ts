import type { PeerId } from '@muster/mesh/mesh.ts'
import { MAX_REVOKED, signRevocations, verifyRevocations } from '@muster/mesh/trust/revocation.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { eventOf, requireMeshes, requireSameKey } from './change.ts'

/** The coordinator's own revocation list. */
export interface OwnRevocations {
  readonly version: number
  readonly peers: ReadonlySet<PeerId>
  /** Compact JWS; undefined until the first revocation. */
  readonly token: string | undefined
}

/**
 * Reads and verifies the stored list.
 *
 * @throws {MeshError} if its signature is invalid
 */
export async function readOwnRevocations(
  read: Repositories,
  { id, coordinator }: StoredCluster,
): Promise<OwnRevocations> {
  const own = (await read.meshState.revocations(id)).find(({ issuer }) => issuer === coordinator)
  if (own === undefined) return { version: 0, peers: new Set(), token: undefined }
  return verifyRevocations(own.token, { cluster: id, coordinator, clouds: [] })
}

/**
 * Permanently adds a peer to the coordinator's revocation list. Idempotent.
 *
 * @returns whether the peer was added
 * @throws {ApiError} mesh-off, key-changed, not-hand-joined, too-many-revoked
 */
export async function revokeMember(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  peer: PeerId,
): Promise<boolean> {
  const meshes = requireMeshes(parts)
  requireSameKey(cluster, meshes)
  const node = meshes.node(cluster.id)
  const isMember = node?.mesh.members().some((member) => member.peer === peer) === true
  const isOwn =
    node
      ?.issuer()
      ?.entries()
      .some((entry) => entry.type === 'used' && entry.peer === peer) === true
  // Members would ignore the revocation, so it must not be reported as done.
  if (isMember && !isOwn) throw new ApiError('not-hand-joined')
  const own = await readOwnRevocations(tx, cluster)
  if (own.peers.has(peer)) return false
  if (own.peers.size >= MAX_REVOKED) throw new ApiError('too-many-revoked')
  const now = parts.clock.now()
  const [version, peers] = [own.version + 1, [...own.peers, peer]]
  const token = await signRevocations({ cluster: cluster.id, version, now, peers }, meshes.identity)
  const list = { issuer: meshes.identity.peer, version, token }
  // This fails only if another process on the same store wrote first.
  if (!(await tx.meshState.saveRevocations(cluster.id, list))) throw new ApiError('unavailable')
  await tx.events.append({ ...eventOf(cluster, now), type: 'member-revoked', data: { name: cluster.name, peer } })
  return true
}
