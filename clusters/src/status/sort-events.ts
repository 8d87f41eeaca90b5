/**
 * Sorts cluster events chronologically, keeping ties in their original order. The log is in arrival order, which
 * differs after an outage, when each agent sends its whole backlog in turn.
 */
export function sortByTime<Entry extends { readonly at: string }>(entries: readonly Entry[]): readonly Entry[] {
  return entries.toSorted((left, right) => Date.parse(left.at) - Date.parse(right.at))
}
