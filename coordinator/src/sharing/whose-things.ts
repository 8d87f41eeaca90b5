import { Login } from '@muster/protocol/wire/accounts.ts'
import { type Static, Type } from 'typebox'
import type { OwnerFilter } from '../store/shares.ts'

/** The part of a list's query that says whose things are wanted; own ones when it is empty. */
export const WhoseQuery = Type.Object({
  owner: Type.Optional({ ...Login, description: 'Those of this person that you may read' }),
  isShared: Type.Optional(Type.Boolean({ description: 'All that others share with you, instead of your own' })),
})

/** The same for the store. */
export function whoseThings({ owner, isShared = false }: Static<typeof WhoseQuery>): OwnerFilter {
  if (owner !== undefined) return { from: { login: owner } }
  return isShared ? { from: 'others' } : {}
}
