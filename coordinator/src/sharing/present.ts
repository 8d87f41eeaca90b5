import type { Right } from '@muster/protocol/wire/accounts/sharing.ts'
import { type Caller, decideAccess } from '../access.ts'
import type { Repositories } from '../store/repositories.ts'
import { nameAudiences } from './audience.ts'
import type { Resource } from './kind.ts'
import { readPerson } from './person.ts'

/** The API's sharing fields for another user's resource; empty for the caller's own. */
export interface SharedFacts {
  readonly owner?: string
  readonly right?: Right
  readonly through?: string
}

/**
 * Returns each resource's owner and the caller's right to it. Omits resources to which the caller has just lost access.
 */
export async function presentSharing(
  read: Repositories,
  caller: Caller,
  things: readonly Pick<Resource, 'id' | 'ownerId'>[],
): Promise<ReadonlyMap<string, SharedFacts>> {
  const isOwn = ({ ownerId }: Pick<Resource, 'ownerId'>) => ownerId === caller.accountId
  const facts = new Map<string, SharedFacts>(things.filter(isOwn).map(({ id }) => [id, {}]))
  const foreign = things.filter((resource) => !isOwn(resource))
  if (foreign.length === 0) return facts
  const { audiences } = decideAccess(await readPerson(read, caller), 'read')
  const ids = foreign.map(({ id }) => id)
  const shares = await read.shares.strongest(ids, audiences)
  const owners = await read.accounts.loginsOf([...new Set(foreign.map(({ ownerId }) => ownerId))])
  const groups = [...shares.values()].flatMap(({ audience }) => (audience === caller.accountId ? [] : [audience]))
  const names = await nameAudiences(read, groups)
  for (const { id, ownerId } of foreign) {
    const [owner, share] = [owners.get(ownerId), shares.get(id)]
    if (owner === undefined || share === undefined) continue
    const through = names.get(share.audience)
    facts.set(id, { owner, right: share.right, ...(through === undefined ? {} : { through }) })
  }
  return facts
}
