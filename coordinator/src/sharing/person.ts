import type { Caller, Person } from '../access.ts'
import type { Repositories } from '../store/repositories.ts'

/**
 * Returns the caller with its current groups. They are read on every request, so leaving a group takes effect
 * immediately.
 */
export async function readPerson(read: Pick<Repositories, 'groups'>, caller: Caller): Promise<Person> {
  return {
    accountId: caller.accountId,
    requestedAt: caller.requestedAt,
    groups: await read.groups.membershipsOf(caller.accountId),
  }
}
