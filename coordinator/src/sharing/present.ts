import type { Right } from '@muster/protocol/wire/sharing.ts'
import { type Asker, decideAccess } from '../access.ts'
import type { Repositories } from '../store/repositories.ts'
import { nameAudiences } from './audience.ts'
import type { Thing } from './kind.ts'
import { readPerson } from './person.ts'

/** What the wire says of a thing of somebody else; empty for an own one. */
export interface SharedFacts {
  readonly owner?: string
  readonly right?: Right
  readonly through?: string
}

/** Whose each of the things is, and what the account may do with it. Those that it has lost in this moment are left out. */
export async function presentSharing(
  read: Repositories,
  asker: Asker,
  things: readonly Pick<Thing, 'id' | 'ownerId'>[],
): Promise<ReadonlyMap<string, SharedFacts>> {
  const isOwn = ({ ownerId }: Pick<Thing, 'ownerId'>) => ownerId === asker.accountId
  const facts = new Map<string, SharedFacts>(things.filter(isOwn).map(({ id }) => [id, {}]))
  const foreign = things.filter((thing) => !isOwn(thing))
  if (foreign.length === 0) return facts
  const { audiences } = decideAccess(await readPerson(read, asker), 'read')
  const ids = foreign.map(({ id }) => id)
  const shares = await read.shares.strongest(ids, audiences)
  const owners = await read.accounts.loginsOf([...new Set(foreign.map(({ ownerId }) => ownerId))])
  const groups = [...shares.values()].flatMap(({ audience }) => (audience === asker.accountId ? [] : [audience]))
  const names = await nameAudiences(read, groups)
  for (const { id, ownerId } of foreign) {
    const [owner, share] = [owners.get(ownerId), shares.get(id)]
    if (owner === undefined || share === undefined) continue
    const through = names.get(share.audience)
    facts.set(id, { owner, right: share.right, ...(through === undefined ? {} : { through }) })
  }
  return facts
}
