import { Login } from '@muster/protocol/wire/accounts/accounts.ts'
import { type Static, Type } from 'typebox'
import type { OwnerFilter } from '../store/sharing/shares.ts'

/** The query parameters that filter a list by owner. The default is the caller's own resources. */
export const OwnerQuery = Type.Object({
  owner: Type.Optional({ ...Login, description: 'Only resources of this user that you can read' }),
  isShared: Type.Optional(Type.Boolean({ description: 'List what is shared with you instead of what you own' })),
})

/** Converts the query parameters to a store filter. */
export function ownerFilterOf({ owner, isShared = false }: Static<typeof OwnerQuery>): OwnerFilter {
  if (owner !== undefined) return { from: { login: owner } }
  return isShared ? { from: 'others' } : {}
}
