import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { isAcceptedBy } from '@muster/protocol/orders/ownership-transfer.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { CloudAccess, CloudTakeOver, type NewCloudOwner } from '@muster/protocol/wire/clusters/cloud-access.ts'
import { accessOf } from '../access.ts'
import type { AccountPrincipal } from '../http/auth/principal.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { latestKeyring, readSigned } from '../orders/keyring.ts'
import type { Parts } from '../parts.ts'
import { emitResourceEvent } from '../sharing/events.ts'
import type { StoredCloudAccess } from '../store/clouds/cloud-access.ts'
import type { StoredCloud } from '../store/clouds/clouds.ts'
import type { Transaction } from '../store/store.ts'
import { cloudTopic } from '../topics.ts'
import { shareWithUsers } from './share-with-users.ts'

/**
 * Completes the ownership transfer of a cloud. The agent receives both signatures and, once it has verified them,
 * accepts access lists only from the new owner. Users on the previous owner's list lose access.
 *
 * @throws {ApiError} wrong-statement, agent-outdated, cloud-in-use, cloud-name-taken, too-many
 */
export async function acceptCloudTransfer(
  parts: Parts,
  tx: Transaction,
  cloud: StoredCloud,
  { by, input }: { readonly by: AccountPrincipal; readonly input: NewCloudOwner },
): Promise<void> {
  const { id, ownerId, name, agent } = cloud
  const keyring = await latestKeyring(tx, by.accountId)
  const proposal = await requireProposal(tx, cloud, keyring, input)
  if (agent !== null && agent.report?.access === undefined) {
    const hint = 'Add your own cloud and enroll the agent on its host with the new token. See "muster cloud add".'
    throw new ApiError(
      'agent-outdated',
      'This cloud’s agent does not accept ownership transfers from the coordinator.',
      { hint },
    )
  }
  const clusters = await tx.deployedClouds.usersOf(id, ownerId)
  if (clusters.length > 0) {
    const [from = ''] = (await tx.accounts.loginsOf([ownerId])).values()
    throw new ApiError(
      'cloud-in-use',
      `Clusters of ${from} that may still have machines there: ${clusters.join(', ')}.`,
    )
  }
  if ((await tx.clouds.list(accessOf(by.accountId), name, { limit: 1 })).length > 0) {
    throw new ApiError('cloud-name-taken')
  }
  if ((await tx.clouds.count(by.accountId)) >= parts.limits.cloudsPerAccount) throw new ApiError('too-many')
  const at = parts.clock.now()
  const from = (await tx.accounts.loginsOf([ownerId])).get(ownerId)
  // Emit first, while the previous users still have access.
  await emitResourceEvent(tx, cloud, {
    at,
    type: 'owner-changed',
    actor: by.accountId,
    data: { name, from, to: by.login },
  })
  // The enrollment token was issued to the previous owner.
  await tx.clouds.update({ ...cloud, enrollment: null })
  await tx.clouds.setOwner(id, by.accountId)
  const { statement, list } = proposal
  const transfer =
    agent === null ? null : { accessList: statement, takeOver: input.statement, from: ownerId, isFollowed: false }
  const { heir: _heir, ...former } = list
  await tx.cloudAccess.set({ statement, list: { ...former, users: [] }, transfer })
  await shareWithUsers(tx, { ...cloud, ownerId: by.accountId }, agent?.report ?? {}, { at })
  tx.notify(cloudTopic(id))
}

/** @throws {ApiError} wrong-statement - the agent would reject the signed proposal or acceptance */
async function requireProposal(
  tx: Transaction,
  { id, ownerId, agent }: StoredCloud,
  keyring: Keyring | undefined,
  { statement }: NewCloudOwner,
): Promise<StoredCloudAccess> {
  const access = await tx.cloudAccess.of(id)
  if (access?.transfer?.isFollowed === false) {
    throw new ApiError(
      'wrong-statement',
      'The agent has not confirmed the previous transfer yet. Try again when it is online.',
    )
  }
  const accepted = readSigned('take-over', CloudTakeOver, statement)
  const { cloudId, keyring: named } = accepted.value
  // The agent would reject a proposal from a client that has since been removed.
  const proposedBy = access && readSigned('cloud-access', CloudAccess, access.statement).by
  const isStanding = proposedBy !== undefined && knowsClient(await latestKeyring(tx, ownerId), proposedBy)
  // After a restore from backup, the agent may have a newer list without this proposal.
  const isLatest = access !== undefined && access.list.version >= (agent?.report?.access ?? 0)
  const isProposed = isLatest && isAcceptedBy(accepted, access.list.heir, access.list.version)
  const isPresent = keyring?.accountId === named.accountId && keyring.version === named.version
  if (access !== undefined && isStanding && isProposed && isPresent && cloudId === id) return access
  throw new ApiError('wrong-statement', 'The owner must sign a new transfer to you.')
}
