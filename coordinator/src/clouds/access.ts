import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import {
  type AccessChange,
  CloudAccess,
  type FoundUser,
  type StoredCloudAccess,
} from '@muster/protocol/wire/clusters/cloud-access.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { latestKeyring, readSigned } from '../orders/keyring.ts'
import { requireNext } from '../orders/next-version.ts'
import type { Parts } from '../parts.ts'
import { resolveAudience } from '../sharing/resolve-audience.ts'
import { requireStorage } from '../storage-quota.ts'
import type { StoredCloud } from '../store/clouds/clouds.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { cloudTopic } from '../topics.ts'
import { emitCloudEvent } from './change.ts'
import { shareWithUsers } from './share-with-users.ts'

/** Returns a cloud's latest signed access list, and the users who have declined. */
export async function readCloudAccess(read: Repositories, cloud: StoredCloud): Promise<StoredCloudAccess> {
  const stored = await read.cloudAccess.of(cloud.id)
  const all = await read.cloudAccess.declined(cloud.id)
  const logins = await read.accounts.loginsOf(all)
  const declined = all.map((accountId) => ({ accountId, login: logins.get(accountId) ?? '' }))
  return {
    version: lastVersion(cloud, stored?.list),
    ...(stored === undefined ? {} : { statement: stored.statement }),
    ...(declined.length === 0 ? {} : { declined }),
  }
}

/** After a restore from backup, the agent may have a newer version than the store. */
function lastVersion({ agent }: StoredCloud, list: CloudAccess | undefined): number {
  return Math.max(list?.version ?? 0, agent?.report?.access ?? 0)
}

/** Looks up the user or group that a cloud's owner wants to add. @throws {ApiError} unknown-person, slow-down */
export async function findCloudUser(parts: Parts, by: AccountPrincipal, account: string): Promise<FoundUser> {
  const found = await parts.store.write((tx) => resolveAudience(parts, tx, by, account))
  if (found === undefined) throw new ApiError('unknown-person')
  if (found.id === by.accountId) throw new ApiError('invalid-request', 'You already own it.')
  if (found.isGroup) return found.id === account ? { account } : { account, id: found.id }
  const clients = (await latestKeyring(parts.store.read, found.id))?.clients ?? []
  return { account, id: found.id, clients: clients.map(({ signing, sealing }) => ({ signing, sealing })) }
}

/**
 * Stores a new access list for a cloud's agent. The agent accepts only lists signed by one of the owner's clients. Any
 * other list would block later versions, so it is rejected here.
 *
 * @throws {ApiError} keyring-changed, wrong-statement, quota-exceeded
 */
export async function changeCloudAccess(
  parts: Parts,
  tx: Transaction,
  cloud: StoredCloud,
  change: AccessChange,
): Promise<void> {
  const { version, statement } = change
  const { id: cloudId, ownerId, agent } = cloud
  const stored = await tx.cloudAccess.of(cloudId)
  // A retry after a lost response.
  if (stored?.statement === statement) return
  requireNext(lastVersion(cloud, stored?.list), change)
  const { by, value } = readSigned('cloud-access', CloudAccess, statement)
  const isMeant = value.cloudId === cloudId && value.accountId === ownerId && value.version === version
  if (!isMeant || !knowsClient(await latestKeyring(tx, ownerId), by)) throw new ApiError('wrong-statement')
  // A shorter list revokes access, so it is exempt from the quota.
  const added = statement.length - (stored?.statement.length ?? 0)
  if (added > 0) await requireStorage(parts, tx, ownerId, 2 * added)
  await tx.cloudAccess.set({ statement, list: value })
  const at = parts.clock.now()
  // Revocations take effect now; new grants take effect once the agent reports them.
  await shareWithUsers(tx, cloud, agent?.report ?? {}, { at })
  tx.notify(cloudTopic(cloudId))
  await emitCloudEvent(tx, cloud, { type: 'cloud-changed', at })
}
