import { type Right, referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { CloudReport } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { CloudUser } from '@muster/protocol/wire/clusters/clouds.ts'
import { nameAudiences } from '../sharing/audience.ts'
import { emitShareEvent } from '../sharing/events.ts'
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
  const { users: listed = [] } = (await tx.cloudAccess.of(cloudId))?.list ?? {}
  const names = users.flatMap(({ account, isSigned, isFormer }) => {
    if (isFormer === true) return []
    if (isSigned !== true) return [account]
    return listed.flatMap((user) => (user.account === account ? [user.id ?? account] : []))
  })
  const found = await findUsers(tx, cloudId, names)
  // The agent's report can lag behind the list.
  const declined = await readDeclined(tx, cloudId, [...found, ...listed.map(({ id }) => id)])
  return new Map(found.filter((id) => !declined.includes(id)).map((id) => [id, 'use']))
}

/** Returns the accounts that declined a grant that still exists, and forgets the rest so that they can be granted again. */
async function readDeclined(
  tx: Transaction,
  cloudId: string,
  granted: readonly (string | undefined)[],
): Promise<readonly string[]> {
  const declined = await tx.cloudAccess.declined(cloudId)
  const isProposed = (accountId: string) => granted.includes(accountId)
  for (const one of declined) if (!isProposed(one)) await tx.cloudAccess.forgetDeclined(cloudId, one)
  return declined.filter(isProposed)
}

/**
 * Resolves accounts (by id or login), groups (by id or `OWNER/NAME`) and identity provider groups (`PROVIDER:NAME`). A
 * group's name stays bound to the first group that had it, for as long as the agent lists that name.
 */
async function findUsers(tx: Transaction, cloudId: string, names: readonly string[]): Promise<readonly string[]> {
  const groupNames = names.filter((name) => name.includes('/') && !name.includes(':'))
  const bound = new Map(await tx.nameBindings.all(cloudId))
  for (const name of bound.keys()) if (!groupNames.includes(name)) await tx.nameBindings.release(cloudId, name)
  for (const group of await tx.groups.namesOf(
    await tx.groups.idsByName(groupNames.filter((name) => !bound.has(name))),
  )) {
    await tx.nameBindings.bind(cloudId, referenceOf(group), group.id)
    bound.set(referenceOf(group), group.id)
  }
  const plain = names.filter((name) => !/[/:]/.test(name))
  const groups = await tx.groups.namesOf([...plain, ...groupNames.flatMap((name) => bound.get(name) ?? [])])
  return [
    ...(await tx.accounts.idsOf(plain)),
    ...groups.map(({ id }) => id),
    ...names.filter((name) => name.includes(':')),
  ]
}
