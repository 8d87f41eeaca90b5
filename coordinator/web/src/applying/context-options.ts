import type { Context } from '@muster/protocol/wire/contexts.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { isCluster, type MarketEntry } from '@muster/protocol/wire/market.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { byLastUse } from '../contexts/context-order.ts'

/** A context that can be chosen for a machine. */
export interface ContextOption {
  /** Its id. */
  readonly value: string
  readonly label: string
}

/** Choices below one heading. */
export interface ContextGroup {
  readonly group: string
  readonly items: ContextOption[]
}

const FROM_MARKET = 'From the market'

interface Choices {
  /** Own ones, and those of others that the account has already. */
  readonly contexts: readonly Context[]
  readonly machines: readonly Machine[]
  /** What the market has found. */
  readonly entries: readonly MarketEntry[]
  /** What is chosen, wherever it is from. */
  readonly chosen: Context | undefined
  /** Id of the context that the machine has now. */
  readonly present: string | undefined
}

/** Contexts for a machine: first those that are at hand, then others of the market, so that nobody has to write one first. */
export function contextGroups({ contexts, machines, entries, chosen, present }: Choices): ContextGroup[] {
  const known = new Set(contexts.map(({ id }) => id))
  const offered: (Context | MarketEntry)[] = entries.filter((one) => !isCluster(one) && one.deprecation === undefined)
  if (chosen !== undefined && offered.every(({ id }) => id !== chosen.id)) offered.unshift(chosen)
  const others = offered.filter(({ id }) => !known.has(id))
  const optionOf = (one: Context | MarketEntry) => ({ value: one.id, label: labelOf(one, present) })
  const groups = [
    { group: 'Your contexts', items: byLastUse(contexts, machines).map(optionOf) },
    { group: FROM_MARKET, items: others.map(optionOf) },
  ]
  return groups.filter(({ items }) => items.length > 0)
}

/** A context as the choice names it. @param present - id of the one that the machine has */
export function labelOf(one: Context | MarketEntry, present: string | undefined): string {
  return one.id === present ? `${referenceOf(one)} (current)` : referenceOf(one)
}

/** Narrows the choices to a name. The market has searched already, in summaries and tags too. */
export function narrowGroups(groups: readonly ContextGroup[], search: string): ContextGroup[] {
  const wanted = search.trim().toLowerCase()
  return groups.map(({ group, items }) => ({
    group,
    items: group === FROM_MARKET ? items : items.filter(({ label }) => label.toLowerCase().includes(wanted)),
  }))
}
