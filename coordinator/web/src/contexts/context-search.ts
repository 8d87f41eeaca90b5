import { withoutUndefined } from '@muster/protocol/without-undefined.ts'

const TABS = ['text', 'plan', 'versions', 'compare', 'boot', 'sharing', 'market', 'details'] as const

/** A tab on the context page. */
export type ContextTab = (typeof TABS)[number]

/** Query parameters of the context page. */
export interface ContextSearch {
  readonly version?: number | undefined
  /** Base version of a comparison. */
  readonly from?: number | undefined
  readonly tab?: ContextTab | undefined
}

/** Parses the context page's query parameters, dropping invalid values. */
export function decodeContextSearch(search: Readonly<Record<string, unknown>>): ContextSearch {
  const version = decodeVersion(search['version'])
  const from = decodeVersion(search['from'])
  const tab = TABS.find((candidate) => candidate === search['tab'])
  return {
    ...withoutUndefined({ version, from, tab }),
  }
}

/** Parses a version number from a query parameter. Returns undefined if it is invalid. */
export function decodeVersion(value: unknown): number | undefined {
  const number = Number(value)
  return Number.isInteger(number) && number >= 1 && number <= 1_000_000 ? number : undefined
}
