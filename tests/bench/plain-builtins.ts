/** Equivalent to the built-in, for arrays without holes. */
export function flatMap<Item, Result>(
  this: readonly Item[],
  map: (item: Item, index: number, all: readonly Item[]) => Result | readonly Result[],
): Result[] {
  const results: Result[] = []
  for (let index = 0; index < this.length; index += 1) {
    const mapped = map(this[index] as Item, index, this)
    if (Array.isArray(mapped)) for (const one of mapped) results.push(one)
    else results.push(mapped as Result)
  }
  return results
}

const builtInFrom = Array.from

/** Equivalent to `Array.from`, to which it delegates everything except maps and sets. */
export function from<Item, Result>(
  items: Iterable<Item>,
  map?: (item: Item, index: number) => Result,
): (Item | Result)[] {
  if (map === undefined) return builtInFrom(items)
  if (!(items instanceof Map || items instanceof Set)) return builtInFrom(items, map)
  const results: Result[] = []
  for (const item of items as Iterable<Item>) results.push(map(item, results.length))
  return results
}

/** Equivalent to `Map.groupBy`. */
export function groupBy<Key, Item>(items: Iterable<Item>, keyOf: (item: Item, index: number) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>()
  let index = 0
  for (const item of items) {
    const key = keyOf(item, index++)
    const group = groups.get(key)
    if (group === undefined) groups.set(key, [item])
    else group.push(item)
  }
  return groups
}

/**
 * Replaces three built-in functions with plain loops in this thread. V8 does not optimize the built-ins, which take up
 * to six times as long. That is irrelevant in production, but adds an hour to a long simulation.
 */
export function usePlainBuiltins(): void {
  Object.defineProperty(Array.prototype, 'flatMap', { value: flatMap })
  Object.defineProperty(Array, 'from', { value: from })
  Object.defineProperty(Map, 'groupBy', { value: groupBy })
}
