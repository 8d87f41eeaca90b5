import { isPeerId } from '@muster/mesh/trust/peer-id.ts'
import type { EnrolledAgent, Enrollment } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { accessOf } from '../access.ts'
import { requireMeshes } from '../clusters/change.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredCloud } from '../store/clouds/clouds.ts'
import type { Transaction } from '../store/store.ts'
import { hashToken, issueToken } from '../token.ts'
import { emitCloudEvent } from './change.ts'

/**
 * Enrolls an agent for the cloud whose enrollment token it presented, and consumes the token.
 *
 * @throws {ApiError} not-signed-in - another agent used the token first; agent-taken, invalid-request, mesh-off
 */
export async function enrollAgent(
  parts: Parts,
  tx: Transaction,
  shown: StoredCloud,
  { peer, sealing }: Enrollment,
): Promise<EnrolledAgent> {
  const { identity } = requireMeshes(parts)
  const now = parts.clock.now()
  const right = shown.enrollment?.tokenHash ?? ''
  const cloud = await tx.clouds.byEnrollment(right, now)
  if (cloud === undefined) throw new ApiError('not-signed-in')
  if (!isPeerId(peer) || peer === identity.peer) {
    const errors = [{ pointer: '/peer', detail: 'is not the PeerId of an agent' }]
    throw new ApiError('invalid-request', undefined, { errors })
  }
  const [other] = await tx.clouds.byPeers(accessOf(cloud.ownerId), [peer])
  if (other !== undefined) throw new ApiError('agent-taken', `This agent already serves the cloud ${other.name}.`)
  const token = issueToken('msc', parts.random)
  const agent = {
    tokenHash: hashToken(token),
    peer,
    sealing,
    seenAt: now,
    onlineSince: null,
    report: null,
    eventNumber: 0,
  }
  await tx.clouds.update({ ...cloud, enrollment: null, agent })
  await emitCloudEvent(tx, cloud, { type: 'cloud-enrolled', at: now, actor: cloud.id })
  return { cloudId: cloud.id, name: cloud.name, owner: cloud.ownerId, token, coordinator: identity.peer }
}
