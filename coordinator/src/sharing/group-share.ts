import { isProvenGroup } from '@muster/protocol/wire/sharing.ts'
import { type Asker, decideAccess } from '../access.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import type { Repositories } from '../store/repositories.ts'
import { nameAudiences } from './audience.ts'
import { readPerson } from './person.ts'

/** Why somebody cannot give back a thing that is shared with a group of hers alone; `not-found` when it is not. */
export async function explainGroupShare(read: Repositories, asker: Asker, thingId: string): Promise<ApiError> {
  const { audiences } = decideAccess(await readPerson(read, asker), 'read')
  const audience = (await read.shares.strongest([thingId], audiences)).get(thingId)?.audience ?? ''
  const name = (await nameAudiences(read, [audience])).get(audience)
  if (name === undefined) return notFound()
  const hint = isProvenGroup(name)
    ? 'Who is in this group is decided where you sign in.'
    : `Whoever leaves the group has it no more: "muster group leave ${name}".`
  return new ApiError('invalid-request', `It is shared with ${name}, not with you alone.`, { hint })
}
