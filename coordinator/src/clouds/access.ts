import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { CloudAccess, type FoundUser, type StoredCloudAccess } from '@muster/protocol/wire/cloud-access.ts'
import type { AccessChange } from '@muster/protocol/wire/machine-access.ts'
import { ApiError } from '../http/api-error.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import { latestKeyring, readSigned } from '../orders/keyring.ts'
import { requireNext } from '../orders/next-version.ts'
import type { Parts } from '../parts.ts'
import { lookForAudience } from '../sharing/look-for-audience.ts'
import { requireStorage } from '../storage-quota.ts'
import type { StoredCloud } from '../store/clouds.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { cloudTopic } from '../topics.ts'
import { tellOfCloud } from './change.ts'
import { shareWithUsers } from './share-with-users.ts'

/** The list of a cloud, as its owner has signed it last, and who of it has declined. */
export async function readCloudAccess(read: Repositories, cloud: StoredCloud): Promise<StoredCloudAccess> {
  const stored = await read.cloudAccess.of(cloud.id)
  const all = await read.cloudAccess.declined(cloud.id)
  const logins = await read.accounts.loginsOf(all.map(({ accountId }) => accountId))
  const declined = all.map((one) => ({ ...one, login: logins.get(one.accountId) ?? '' }))
  return {
    version: lastVersion(cloud, stored?.list),
    ...(stored === undefined ? {} : { statement: stored.statement }),
    ...(declined.length === 0 ? {} : { declined }),
  }
}

/** After a restore from a backup, the agent may know a later version than the store. */
function lastVersion({ agent }: StoredCloud, list: CloudAccess | undefined): number {
  return Math.max(list?.version ?? 0, agent?.report?.access ?? 0)
}

/** Whom the owner of a cloud means by a name. @throws {ApiError} unknown-person, slow-down */
export async function findCloudUser(parts: Parts, by: AccountPrincipal, account: string): Promise<FoundUser> {
  const found = await parts.store.write((tx) => lookForAudience(parts, tx, by, account))
  if (found === undefined) throw new ApiError('unknown-person')
  if (found.id === by.accountId) throw new ApiError('invalid-request', 'It is yours already.')
  if (found.isGroup) return { account }
  const clients = (await latestKeyring(parts.store.read, found.id))?.clients ?? []
  return { account, id: found.id, clients: clients.map(({ signing, sealing }) => ({ signing, sealing })) }
}

/**
 * Gives the agent of a cloud another list of who may use it. The agent believes only what a client of the owner has signed; anything
 * else would be in the way of later lists, so it is refused here.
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
  // Repeated, since the answer was lost.
  if (stored?.statement === statement) return
  requireNext(lastVersion(cloud, stored?.list), change)
  const { by, value } = readSigned('cloud-access', CloudAccess, statement)
  const isMeant = value.cloudId === cloudId && value.accountId === ownerId && value.version === version
  if (!isMeant || !knowsClient(await latestKeyring(tx, ownerId), by)) throw new ApiError('wrong-statement')
  // A shorter list always finds room: it takes access away.
  const added = statement.length - (stored?.statement.length ?? 0)
  if (added > 0) await requireStorage(parts, tx, ownerId, 2 * added)
  await tx.cloudAccess.set({ statement, list: value, handOver: stored?.handOver ?? null })
  const at = parts.clock.now()
  // What was taken back ends now; what is new begins when the agent follows.
  await shareWithUsers(tx, cloud, agent?.report ?? {}, { at })
  tx.notify(cloudTopic(cloudId))
  await tellOfCloud(tx, cloud, { type: 'cloud-changed', at })
}
