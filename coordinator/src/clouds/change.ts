import type { Cloud, CloudChange, EnrollmentToken, NewCloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { EventType } from '@muster/protocol/wire/coordinator/events.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { IdempotentResponse } from '../http/idempotency.ts'
import type { Parts } from '../parts.ts'
import { requireDiskSpace } from '../storage-quota.ts'
import type { StoredCloud } from '../store/clouds/clouds.ts'
import type { Transaction } from '../store/store.ts'
import { hashToken, issueToken } from '../token.ts'
import { cloudTopic } from '../topics.ts'
import { wireTime } from '../wire-time.ts'
import { isCloudOnline, presentCloud } from './present.ts'

/** How long an enrollment token is valid. */
const ENROLLMENT_MS = 24 * 60 * 60_000
/** Estimated size of a cloud's row, without the agent's reports. */
const ROW_BYTES = 1024

/** Creates a cloud, without an enrollment token. @throws {ApiError} cloud-name-taken, too-many, storage-full */
export async function createCloud(
  parts: Parts,
  tx: Transaction,
  ownerId: string,
  { name }: NewCloud,
): Promise<IdempotentResponse<Cloud>> {
  if ((await tx.clouds.count(ownerId)) >= parts.limits.cloudsPerAccount) throw new ApiError('too-many')
  requireDiskSpace(parts, ROW_BYTES)
  const createdAt = parts.clock.now()
  const id = parts.ids('cld')
  const cloud: StoredCloud = {
    id,
    ownerId,
    name,
    createdAt,
    disabledAt: null,
    enrollment: null,
    agent: null,
    gateway: null,
  }
  if (!(await tx.clouds.insert(cloud))) throw new ApiError('cloud-name-taken')
  await emitCloudEvent(tx, cloud, { type: 'cloud-created', at: createdAt })
  return { status: 201, headers: { location: `/api/v2/clouds/${id}` }, body: presentCloud(cloud, createdAt) }
}

/** Issues a single-use enrollment token, and revokes the previous token and agent. */
export async function issueEnrollment(parts: Parts, tx: Transaction, cloud: StoredCloud): Promise<EnrollmentToken> {
  const now = parts.clock.now()
  const token = issueToken('mse', parts.random)
  const expiresAt = now + ENROLLMENT_MS
  const renewed = { ...cloud, enrollment: { tokenHash: hashToken(token), expiresAt }, agent: null, gateway: null }
  await tx.clouds.update(renewed)
  await tx.shares.endAll(cloud.id)
  if (cloud.agent !== null) {
    tx.notify(cloudTopic(cloud.id))
    await emitCloudEvent(tx, cloud, { type: 'cloud-changed', at: now })
  }
  return { cloud: presentCloud(renewed, now), token, expiresAt: wireTime(expiresAt) }
}

/** Enables or disables a cloud, or records its gateway, and notifies its agent. */
export async function changeCloud(
  parts: Parts,
  tx: Transaction,
  cloud: StoredCloud,
  { isEnabled = cloud.disabledAt === null, gateway }: CloudChange,
): Promise<StoredCloud> {
  if (isEnabled === (cloud.disabledAt === null) && gateway === undefined) return cloud
  const now = parts.clock.now()
  const changed = {
    ...cloud,
    disabledAt: isEnabled ? null : (cloud.disabledAt ?? now),
    gateway: gateway ?? cloud.gateway,
  }
  await tx.clouds.update(changed)
  tx.notify(cloudTopic(cloud.id))
  await emitCloudEvent(tx, cloud, { type: 'cloud-changed', at: now })
  return changed
}

/** Deletes a cloud and revokes its agent. @throws {ApiError} cloud-in-use */
export async function removeCloud(parts: Parts, tx: Transaction, cloud: StoredCloud): Promise<void> {
  const clusters = await tx.deployedClouds.usersOf(cloud.id, cloud.ownerId)
  if (clusters.length > 0)
    throw new ApiError('cloud-in-use', `Clusters that may still have machines there: ${clusters.join(', ')}.`)
  await requireNoGuestMachines(tx, cloud)
  requireNoVolumes(cloud, parts.clock.now())
  await tx.shares.endAll(cloud.id)
  await tx.nameBindings.release(cloud.id)
  await tx.clouds.remove(cloud.id)
  tx.notify(cloudTopic(cloud.id))
  await emitCloudEvent(tx, cloud, { type: 'cloud-deleted', at: parts.clock.now() })
}

/**
 * Without their cloud, volumes would keep costing money unseen. An agent that is offline cannot delete them, so it does
 * not block the removal.
 *
 * @throws {ApiError} cloud-in-use
 */
function requireNoVolumes(cloud: StoredCloud, now: number): void {
  const names = (cloud.agent?.report?.volumes ?? []).filter(({ state }) => state !== 'lost').map(({ name }) => name)
  if (names.length === 0 || !isCloudOnline(cloud, now)) return
  throw new ApiError('cloud-in-use', `Volumes that are still in ${cloud.name}: ${names.slice(0, 10).join(', ')}.`, {
    hint: 'Delete them with "muster volume delete". To leave them at the provider, stop the agent first.',
  })
}

/**
 * Requires that no other account has machines in a cloud, or is about to launch some. Only the cloud's agent can delete
 * them. A guest cannot block the owner: she can revoke the access and delete the machines herself, or revoke an agent
 * that will never report again.
 *
 * @throws {ApiError} cloud-in-use
 */
export async function requireNoGuestMachines(
  tx: Transaction,
  { id, ownerId, name, agent }: StoredCloud,
): Promise<void> {
  if (agent === null) return
  const isShared = (await tx.shares.of(id)).length > 0
  const deployed = (await tx.deployedClouds.guestsIn(id, ownerId)).filter(
    ({ isServing, report }) => (isServing && isShared) || report.machines.some(({ phase }) => phase !== 'pending'),
  )
  const reported = (agent.report?.users ?? []).filter(({ machines }) => machines > 0)
  const guests = new Set([...deployed.map(({ login }) => login), ...reported.map(({ account }) => account)])
  if (guests.size === 0) return
  throw new ApiError('cloud-in-use', `Guests who may still have machines in ${name}: ${[...guests].join(', ')}.`, {
    hint: `Ask them to delete their clusters. Or revoke their access with "muster unshare cloud ${name} PERSON", and delete what is left with "muster machine delete --cloud ${name} --user PERSON".`,
  })
}

/** Records an event about a cloud. @param event - `actor` defaults to the cloud's owner */
export async function emitCloudEvent(
  tx: Transaction,
  { id, ownerId, name }: StoredCloud,
  event: { readonly type: EventType; readonly at: number; readonly actor?: string },
): Promise<void> {
  await tx.events.append({ accountId: ownerId, subject: id, actor: ownerId, data: { name }, ...event })
}
