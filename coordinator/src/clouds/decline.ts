import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import { explainGroupShare } from '../sharing/group-share.ts'
import type { DeclinedRight } from '../store/clouds/cloud-access.ts'
import type { StoredCloud } from '../store/clouds/clouds.ts'
import type { Transaction } from '../store/store.ts'
import { shareWithUsers } from './share-with-users.ts'

/**
 * Gives up access to a cloud that is shared with the account, including any pending ownership transfer. The owner sees
 * this and can share it again.
 *
 * @throws {ApiError} cloud-in-use - the account's clusters may have machines there; invalid-request - the access comes
 * from a group
 */
export async function leaveSharedCloud(
  parts: Parts,
  tx: Transaction,
  cloud: StoredCloud,
  by: AccountPrincipal,
): Promise<void> {
  if (cloud.ownerId === by.accountId) throw new ApiError('invalid-request', 'You own this cloud. Remove it instead.')
  const isShared = (await tx.shares.of(cloud.id)).some(({ audience }) => audience === by.accountId)
  if (!isShared) throw await explainGroupShare(tx, by, cloud.id)
  const clusters = await tx.deployedClouds.usersOf(cloud.id, by.accountId)
  if (clusters.length > 0) {
    throw new ApiError('cloud-in-use', `Your clusters that may still have machines there: ${clusters.join(', ')}.`)
  }
  await decline(parts, tx, cloud, { by, rights: ['use', 'own'] })
}

/** Declines an ownership transfer of a cloud. Existing access is not affected. */
export async function declineCloudTransfer(
  parts: Parts,
  tx: Transaction,
  cloud: StoredCloud,
  by: AccountPrincipal,
): Promise<void> {
  if (cloud.ownerId === by.accountId) throw new ApiError('invalid-request', 'You already own it.')
  await decline(parts, tx, cloud, { by, rights: ['own'] })
}

/** Declining a right that was never granted has no lasting effect: see `shareWithUsers`. */
async function decline(
  { clock }: Parts,
  tx: Transaction,
  cloud: StoredCloud,
  { by, rights }: { readonly by: AccountPrincipal; readonly rights: readonly DeclinedRight[] },
): Promise<void> {
  for (const right of rights) await tx.cloudAccess.decline(cloud.id, { accountId: by.accountId, right })
  await shareWithUsers(tx, cloud, cloud.agent?.report ?? {}, { at: clock.now(), actor: by.accountId })
}
