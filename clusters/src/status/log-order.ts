/**
 * Events of a cluster as they have happened. Its log has them as they have arrived, and after an outage each agent sends all that
 * it has kept, one agent after the other. Events of one moment keep their order.
 */
export function inOrderOfTime<Entry extends { readonly at: string }>(entries: readonly Entry[]): readonly Entry[] {
  return entries.toSorted((one, other) => Date.parse(one.at) - Date.parse(other.at))
}
