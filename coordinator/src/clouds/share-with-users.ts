import type { Right } from '@muster/protocol/wire/accounts/sharing.ts'
import type { CloudReport } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { CloudUser } from '@muster/protocol/wire/clusters/clouds.ts'
import { nameAudiences } from '../sharing/audience.ts'
import { emitShareEvent } from '../sharing/events.ts'
import type { DeclinedCloud, DeclinedRight } from '../store/clouds/cloud-access.ts'
import type { StoredCloud } from '../store/clouds/clouds.ts'
import type { Transaction } from '../store/store.ts'

/**
 * Syncs a cloud's shares with the users that its agent allows. Names are resolved every time, because an account or
 * group may be created later. A user removed from the signed list loses access at once, even before the agent has the
 * new list. A user who declined stays excluded until no longer listed.
 *
 * @param actor - the cause of the change; @default the cloud itself
 */
export async function shareWithUsers(
  tx: Transaction,
  cloud: StoredCloud,
  { users = [] }: Pick<CloudReport, 'users'>,
  { at, actor = cloud.id }: { readonly at: number; readonly actor?: string },
): Promise<void> {
  const { id } = cloud
  const desired = await readDesiredShares(tx, id, users)
  const present = new Map((await tx.shares.of(id)).map(({ audience, right }) => [audience, right]))
  const changed = [...new Set([...present.keys(), ...desired.keys()])].filter(
    (audience) => present.get(audience) !== desired.get(audience),
  )
  const named = changed.length === 0 ? new Map<string, string>() : await nameAudiences(tx, changed)
  for (const audience of changed) {
    const right = desired.get(audience)
    if (right === undefined) await tx.shares.end(id, audience)
    else await tx.shares.set(id, { audience, right, sharedAt: at })
    const name = named.get(audience)
    if (name !== undefined) await emitShareEvent(tx, cloud, { at, actor, audience, with: name, right: right ?? null })
  }
}

/** Returns the rights that the agent and the owner grant, minus those that were declined. */
async function readDesiredShares(
  tx: Transaction,
  cloudId: string,
  users: readonly CloudUser[],
): Promise<ReadonlyMap<string, Right>> {
  const { users: listed = [], heir } = (await tx.cloudAccess.of(cloudId))?.list ?? {}
  const names = users.flatMap(({ account, isSigned }) => {
    if (isSigned !== true) return [account]
    return listed.flatMap((user) => (user.account === account ? [user.id ?? account] : []))
  })
  const found = names.length === 0 ? [] : await findUsers(tx, names)
  const declined = await readDeclined(tx, cloudId, {
    // The agent's report can lag behind the list.
    use: [...found, ...listed.map(({ id }) => id)],
    own: [heir?.accountId],
  })
  const accepts = (accountId: string, right: DeclinedRight) =>
    !declined.some((one) => one.accountId === accountId && one.right === right)
  const desired = new Map<string, Right>(found.filter((id) => accepts(id, 'use')).map((id) => [id, 'use']))
  if (heir !== undefined && accepts(heir.accountId, 'own')) desired.set(heir.accountId, 'own')
  return desired
}

/** Returns the declined rights that are still granted, and deletes the rest so that they can be granted again. */
async function readDeclined(
  tx: Transaction,
  cloudId: string,
  granted: Readonly<Record<DeclinedRight, readonly (string | undefined)[]>>,
): Promise<readonly DeclinedCloud[]> {
  const declined = await tx.cloudAccess.declined(cloudId)
  const isProposed = ({ accountId, right }: DeclinedCloud) => granted[right].includes(accountId)
  for (const one of declined) if (!isProposed(one)) await tx.cloudAccess.forgetDeclined(cloudId, one)
  return declined.filter(isProposed)
}

/** Resolves accounts (by id or name), groups (`OWNER/NAME`) and identity provider groups (`PROVIDER:NAME`). */
async function findUsers(tx: Transaction, names: readonly string[]): Promise<readonly string[]> {
  const accounts = await tx.accounts.idsOf(names.filter((name) => !/[/:]/.test(name)))
  const groups = await tx.groups.idsByName(names.filter((name) => name.includes('/') && !name.includes(':')))
  return [...accounts, ...groups, ...names.filter((name) => name.includes(':'))]
}
