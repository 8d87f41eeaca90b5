import type { OwnerQuery } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Static } from 'typebox'
import type { OwnerFilter } from '../store/sharing/shares.ts'

/** Converts the query parameters to a store filter. */
export function ownerFilterOf({ owner, isShared = false }: Static<typeof OwnerQuery>): OwnerFilter {
  if (owner !== undefined) return { from: { login: owner } }
  return isShared ? { from: 'others' } : {}
}
