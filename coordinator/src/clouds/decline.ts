import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import { explainGroupShare } from '../sharing/group-share.ts'
import type { StoredCloud } from '../store/clouds/clouds.ts'
import type { Transaction } from '../store/store.ts'
import { shareWithUsers } from './share-with-users.ts'

/**
 * Gives up access to a cloud that is shared with the account. The owner sees this and can share it again.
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
  await tx.cloudAccess.decline(cloud.id, by.accountId)
  await shareWithUsers(tx, cloud, cloud.agent?.report ?? {}, { at: parts.clock.now(), actor: by.accountId })
}
