/**
 * Sorts cluster events chronologically, keeping ties in their original order. The log stores events in arrival order,
 * which is not chronological after an outage, because each agent then sends its whole backlog at once.
 */
export function sortByTime<Entry extends { readonly at: string }>(entries: readonly Entry[]): readonly Entry[] {
  return entries.toSorted((left, right) => Date.parse(left.at) - Date.parse(right.at))
}
