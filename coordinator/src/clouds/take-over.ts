import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { isAcceptedBy } from '@muster/protocol/orders/take-over.ts'
import { CloudAccess, CloudTakeOver, type NewCloudOwner } from '@muster/protocol/wire/cloud-access.ts'
import type { Keyring } from '@muster/protocol/wire/keyring.ts'
import { accessOf } from '../access.ts'
import { ApiError } from '../http/api-error.ts'
import type { AccountPrincipal } from '../http/principal.ts'
import { latestKeyring, readSigned } from '../orders/keyring.ts'
import type { Parts } from '../parts.ts'
import { tellOfThing } from '../sharing/tell.ts'
import type { StoredCloudAccess } from '../store/cloud-access.ts'
import type { StoredCloud } from '../store/clouds.ts'
import type { Transaction } from '../store/store.ts'
import { cloudTopic } from '../topics.ts'
import { shareWithUsers } from './share-with-users.ts'

/**
 * Gives a cloud to the account to which its owner offers it. Its agent gets both signatures, and believes lists of the new owner alone as
 * soon as it has checked them. Those on the list of the former one may use the cloud no longer.
 *
 * @throws {ApiError} wrong-statement, agent-outdated, cloud-in-use, cloud-name-taken, too-many
 */
export async function takeCloudOver(
  parts: Parts,
  tx: Transaction,
  cloud: StoredCloud,
  { by, wish }: { readonly by: AccountPrincipal; readonly wish: NewCloudOwner },
): Promise<void> {
  const { id, ownerId, name, agent } = cloud
  const keyring = await latestKeyring(tx, by.accountId)
  const offer = await requireOffer(tx, cloud, keyring, wish)
  if (agent !== null && agent.report?.access === undefined) {
    const hint =
      'Add a cloud of your own, and enroll the agent on its host with the token: "muster cloud add" shows how.'
    throw new ApiError('agent-outdated', 'The agent of this cloud takes no other owner from here.', { hint })
  }
  const clusters = await tx.deployedClouds.usersOf(id, ownerId)
  if (clusters.length > 0) {
    const [from = ''] = (await tx.accounts.loginsOf([ownerId])).values()
    throw new ApiError('cloud-in-use', `Clusters of ${from} that may have machines there: ${clusters.join(', ')}.`)
  }
  if ((await tx.clouds.list(accessOf(by.accountId), name, { limit: 1 })).length > 0) {
    throw new ApiError('cloud-name-taken')
  }
  if ((await tx.clouds.count(by.accountId)) >= parts.limits.cloudsPerAccount) throw new ApiError('too-many')
  const at = parts.clock.now()
  const from = (await tx.accounts.loginsOf([ownerId])).get(ownerId)
  // Before anything changes: all who see it are told.
  await tellOfThing(tx, cloud, { at, type: 'owner-changed', actor: by.accountId, data: { name, from, to: by.login } })
  // The right to enroll an agent was given to the former owner.
  await tx.clouds.update({ ...cloud, enrollment: null })
  await tx.clouds.setOwner(id, by.accountId)
  const { statement, list } = offer
  const handOver =
    agent === null ? null : { accessList: statement, takeOver: wish.statement, from: ownerId, isFollowed: false }
  const { heir: _heir, ...former } = list
  await tx.cloudAccess.set({ statement, list: { ...former, users: [] }, handOver })
  await shareWithUsers(tx, { ...cloud, ownerId: by.accountId }, agent?.report ?? {}, { at })
  tx.notify(cloudTopic(id))
}

/** @throws {ApiError} wrong-statement - the offer or its acceptance is not signed as the agent needs it */
async function requireOffer(
  tx: Transaction,
  { id, ownerId, agent }: StoredCloud,
  keyring: Keyring | undefined,
  { statement }: NewCloudOwner,
): Promise<StoredCloudAccess> {
  const access = await tx.cloudAccess.of(id)
  if (access?.handOver?.isFollowed === false) {
    throw new ApiError('wrong-statement', 'Its agent does not know the present owner yet. Try again when it is online.')
  }
  const accepted = readSigned('take-over', CloudTakeOver, statement)
  const { cloudId, keyring: named } = accepted.value
  // The agent would not believe an offer of a client that was removed since.
  const offeredBy = access && readSigned('cloud-access', CloudAccess, access.statement).by
  const isStanding = offeredBy !== undefined && knowsClient(await latestKeyring(tx, ownerId), offeredBy)
  // After a restore from a backup, the agent may have a later list, which does not offer it any more.
  const isLatest = access !== undefined && access.list.version >= (agent?.report?.access ?? 0)
  const isOffered = isLatest && isAcceptedBy(accepted, access.list.heir, access.list.version)
  const isPresent = keyring?.accountId === named.accountId && keyring.version === named.version
  if (access !== undefined && isStanding && isOffered && isPresent && cloudId === id) return access
  throw new ApiError('wrong-statement', 'Its owner has to offer it to you again, and sign that.')
}
