import { readLinkedValues, usableValues } from '@muster/contexts/market/entry-link.ts'
import type { ParameterRecord } from '@muster/protocol/wire/contexts/parameters.ts'
import { followedLink } from './linked-url.ts'

/** Returns the valid parameter values that a link provided for this context. They are only used to prefill fields. */
export function linkedValues(
  { owner, name }: { readonly owner?: string | undefined; readonly name: string },
  text: string,
): ParameterRecord {
  const link = followedLink()
  if (link === undefined || owner === undefined) return {}
  const isMeant = link.entry === `${encodeURIComponent(owner)}/${encodeURIComponent(name)}`
  return isMeant ? usableValues(text, readLinkedValues(link.hash)) : {}
}
