import { type Access, type Caller, decideAccess, type Permission } from '../access.ts'
import { ApiError, notFound } from '../http/errors/api-error.ts'
import type { Repositories } from '../store/repositories.ts'
import { readPerson } from './person.ts'

/**
 * Finds a resource on which the caller has this permission.
 *
 * @throws {ApiError} not-found, whether it is missing or inaccessible; right-missing if the caller can see it but lacks
 * the permission
 */
export async function requireRight<T>(
  read: Repositories,
  caller: Caller,
  permission: Permission,
  find: (access: Access) => Promise<T | undefined>,
): Promise<T> {
  const person = await readPerson(read, caller)
  const found = await find(decideAccess(person, permission))
  if (found !== undefined) return found
  if (permission !== 'read' && (await find(decideAccess(person, 'read'))) !== undefined)
    throw new ApiError('right-missing')
  throw notFound()
}
