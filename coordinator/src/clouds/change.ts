import type { Cloud, CloudChange, EnrollmentToken, NewCloud } from '@muster/protocol/wire/cloud-agents.ts'
import type { EventType } from '@muster/protocol/wire/events.ts'
import { ApiError } from '../http/api-error.ts'
import type { KeyedAnswer } from '../http/idempotency.ts'
import type { Parts } from '../parts.ts'
import { requireRoom } from '../storage-quota.ts'
import type { StoredCloud } from '../store/clouds.ts'
import type { Transaction } from '../store/store.ts'
import { hashToken, issueToken } from '../token.ts'
import { cloudTopic } from '../topics.ts'
import { wireTime } from '../wire-time.ts'
import { presentCloud } from './present.ts'

/** Time in which an agent can be enrolled. */
const ENROLLMENT_MS = 24 * 60 * 60_000
/** A cloud without what its agent tells. */
const ROW_BYTES = 1024

/** Makes a cloud known, without the right to enroll an agent. @throws {ApiError} cloud-name-taken, too-many, storage-full */
export async function createCloud(
  parts: Parts,
  tx: Transaction,
  ownerId: string,
  { name }: NewCloud,
): Promise<KeyedAnswer<Cloud>> {
  if ((await tx.clouds.count(ownerId)) >= parts.limits.cloudsPerAccount) throw new ApiError('too-many')
  requireRoom(parts, ROW_BYTES)
  const createdAt = parts.clock.now()
  const id = parts.ids('cld')
  const cloud: StoredCloud = { id, ownerId, name, createdAt, disabledAt: null, enrollment: null, agent: null }
  if (!(await tx.clouds.insert(cloud))) throw new ApiError('cloud-name-taken')
  await tellOfCloud(tx, cloud, { type: 'cloud-created', at: createdAt })
  return { status: 201, headers: { location: `/api/v2/clouds/${id}` }, body: presentCloud(cloud, createdAt) }
}

/** Gives the right to enroll an agent, once. The former right and the former agent end. */
export async function issueEnrollment(parts: Parts, tx: Transaction, cloud: StoredCloud): Promise<EnrollmentToken> {
  const now = parts.clock.now()
  const token = issueToken('mse', parts.random)
  const expiresAt = now + ENROLLMENT_MS
  const renewed = { ...cloud, enrollment: { tokenHash: hashToken(token), expiresAt }, agent: null }
  await tx.clouds.update(renewed)
  await tx.shares.endAll(cloud.id)
  if (cloud.agent !== null) {
    tx.notify(cloudTopic(cloud.id))
    await tellOfCloud(tx, cloud, { type: 'cloud-changed', at: now })
  }
  return { cloud: presentCloud(renewed, now), token, expiresAt: wireTime(expiresAt) }
}

/** Switches a cloud on or off; its agent hears of it at once. */
export async function changeCloud(
  parts: Parts,
  tx: Transaction,
  cloud: StoredCloud,
  { isEnabled }: CloudChange,
): Promise<StoredCloud> {
  if (isEnabled === (cloud.disabledAt === null)) return cloud
  const now = parts.clock.now()
  const changed = { ...cloud, disabledAt: isEnabled ? null : now }
  await tx.clouds.update(changed)
  tx.notify(cloudTopic(cloud.id))
  await tellOfCloud(tx, cloud, { type: 'cloud-changed', at: now })
  return changed
}

/** Forgets a cloud, whose agent is no longer believed. @throws {ApiError} cloud-in-use */
export async function removeCloud(parts: Parts, tx: Transaction, cloud: StoredCloud): Promise<void> {
  const clusters = await tx.deployedClouds.usersOf(cloud.id)
  if (clusters.length > 0)
    throw new ApiError('cloud-in-use', `Clusters that may have machines: ${clusters.join(', ')}.`)
  await tx.shares.endAll(cloud.id)
  await tx.clouds.remove(cloud.id)
  tx.notify(cloudTopic(cloud.id))
  await tellOfCloud(tx, cloud, { type: 'cloud-deleted', at: parts.clock.now() })
}

/** Writes an event about a cloud. @param event - `actor` is its owner when it names nobody */
export async function tellOfCloud(
  tx: Transaction,
  { id, ownerId, name }: StoredCloud,
  event: { readonly type: EventType; readonly at: number; readonly actor?: string },
): Promise<void> {
  await tx.events.append({ accountId: ownerId, subject: id, actor: ownerId, data: { name }, ...event })
}
