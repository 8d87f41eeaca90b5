import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'
import { isCluster, type MarketEntry } from '@muster/protocol/wire/contexts/market.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { byLastUse } from '../contexts/sort-contexts.ts'

/** A context that can be selected for a machine. */
export interface ContextOption {
  /** The context's ID. */
  readonly value: string
  readonly label: string
}

/** A group of options under one heading. */
export interface ContextGroup {
  readonly group: string
  readonly items: ContextOption[]
}

const FROM_MARKET = 'From the market'

interface Choices {
  /** The account's own contexts and other users' contexts that it already has access to. */
  readonly contexts: readonly Context[]
  readonly machines: readonly Machine[]
  /** Market search results. */
  readonly entries: readonly MarketEntry[]
  /** The selected context, from either source. */
  readonly chosen: Context | undefined
  /** ID of the machine's current context. */
  readonly present: string | undefined
}

/**
 * Groups the options for a machine: the account's contexts first, then market contexts, so that new users need not
 * write their own.
 */
export function contextGroups({ contexts, machines, entries, chosen, present }: Choices): ContextGroup[] {
  const known = new Set(contexts.map(({ id }) => id))
  const available: (Context | MarketEntry)[] = entries.filter((one) => !isCluster(one))
  if (chosen !== undefined && available.every(({ id }) => id !== chosen.id)) available.unshift(chosen)
  const others = available.filter(({ id }) => !known.has(id))
  const optionOf = (one: Context | MarketEntry) => ({ value: one.id, label: labelOf(one, present) })
  const groups = [
    { group: 'Your contexts', items: byLastUse(contexts, machines).map(optionOf) },
    { group: FROM_MARKET, items: others.map(optionOf) },
  ]
  return groups.filter(({ items }) => items.length > 0)
}

/**
 * Returns a context's label in the selector.
 *
 * @param present - ID of the machine's current context
 */
export function labelOf(one: Context | MarketEntry, present: string | undefined): string {
  return one.id === present ? `${referenceOf(one)} (current)` : referenceOf(one)
}

/**
 * Filters the options by name. Market results are left alone, because the server has already searched their names,
 * summaries and tags.
 */
export function narrowGroups(groups: readonly ContextGroup[], search: string): ContextGroup[] {
  const filter = search.trim().toLowerCase()
  return groups.map(({ group, items }) => ({
    group,
    items: group === FROM_MARKET ? items : items.filter(({ label }) => label.toLowerCase().includes(filter)),
  }))
}
