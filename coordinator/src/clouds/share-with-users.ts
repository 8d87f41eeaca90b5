import type { CloudReport } from '@muster/protocol/wire/cloud-agents.ts'
import type { CloudUser } from '@muster/protocol/wire/clouds.ts'
import type { Right } from '@muster/protocol/wire/sharing.ts'
import { nameAudiences } from '../sharing/audience.ts'
import { tellOfShare } from '../sharing/tell.ts'
import type { DeclinedCloud, DeclinedRight } from '../store/cloud-access.ts'
import type { StoredCloud } from '../store/clouds.ts'
import type { Transaction } from '../store/store.ts'

/**
 * Shares a cloud with those whom its agent lets use it, and with no others. Names are looked up each time: an account or group may
 * come later. Whom the owner has taken from the signed list counts no longer, also before the agent has heard of it; nor does whoever
 * has declined, until he is named no more.
 *
 * @param actor - who has caused the change; @default the cloud itself
 */
export async function shareWithUsers(
  tx: Transaction,
  cloud: StoredCloud,
  { users = [] }: Pick<CloudReport, 'users'>,
  { at, actor = cloud.id }: { readonly at: number; readonly actor?: string },
): Promise<void> {
  const { id } = cloud
  const wanted = await readWanted(tx, id, users)
  const present = new Map((await tx.shares.of(id)).map(({ audience, right }) => [audience, right]))
  const changed = [...new Set([...present.keys(), ...wanted.keys()])].filter(
    (audience) => present.get(audience) !== wanted.get(audience),
  )
  const named = changed.length === 0 ? new Map<string, string>() : await nameAudiences(tx, changed)
  for (const audience of changed) {
    const right = wanted.get(audience)
    if (right === undefined) await tx.shares.end(id, audience)
    else await tx.shares.set(id, { audience, right, sharedAt: at })
    const name = named.get(audience)
    if (name !== undefined) await tellOfShare(tx, cloud, { at, actor, audience, with: name, right: right ?? null })
  }
}

/** What the agent and the owner of a cloud let others do, but for what these have declined. */
async function readWanted(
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
    // An agent may name somebody later than the list does.
    use: [...found, ...listed.map(({ id }) => id)],
    own: [heir?.accountId],
  })
  const wants = (accountId: string, right: DeclinedRight) =>
    !declined.some((one) => one.accountId === accountId && one.right === right)
  const wanted = new Map<string, Right>(found.filter((id) => wants(id, 'use')).map((id) => [id, 'use']))
  if (heir !== undefined && wants(heir.accountId, 'own')) wanted.set(heir.accountId, 'own')
  return wanted
}

/** Who has declined something that is still offered; the rest is forgotten, so that it can be offered anew. */
async function readDeclined(
  tx: Transaction,
  cloudId: string,
  offered: Readonly<Record<DeclinedRight, readonly (string | undefined)[]>>,
): Promise<readonly DeclinedCloud[]> {
  const declined = await tx.cloudAccess.declined(cloudId)
  const isOffered = ({ accountId, right }: DeclinedCloud) => offered[right].includes(accountId)
  for (const one of declined) if (!isOffered(one)) await tx.cloudAccess.forgetDeclined(cloudId, one)
  return declined.filter(isOffered)
}

/** Accounts by id or name, groups `OWNER/NAME`, and those of identity providers, `PROVIDER:NAME`. */
async function findUsers(tx: Transaction, names: readonly string[]): Promise<readonly string[]> {
  const accounts = await tx.accounts.idsOf(names.filter((name) => !/[/:]/.test(name)))
  const groups = await tx.groups.idsByName(names.filter((name) => name.includes('/') && !name.includes(':')))
  return [...accounts, ...groups, ...names.filter((name) => name.includes(':'))]
}
