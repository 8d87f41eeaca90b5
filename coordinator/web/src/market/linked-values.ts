import { readLinkedValues, usableValues } from '@muster/contexts/market/entry-link.ts'
import type { ParameterRecord } from '@muster/protocol/wire/parameters.ts'
import { followedLink } from './linked-address.ts'

/** Values that a link has brought for this context and that it can take; they only fill in fields. */
export function linkedValues(
  { owner, name }: { readonly owner?: string | undefined; readonly name: string },
  text: string,
): ParameterRecord {
  const link = followedLink()
  if (link === undefined || owner === undefined) return {}
  const isMeant = link.entry === `${encodeURIComponent(owner)}/${encodeURIComponent(name)}`
  return isMeant ? usableValues(text, readLinkedValues(link.hash)) : {}
}
