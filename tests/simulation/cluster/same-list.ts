/**
 * Memoizes a list by its items.
 *
 * @returns a function that returns the previous array while the items are identical, so that callers can skip work
 */
export function createSameItems<Item>(): (items: readonly Item[]) => readonly Item[] {
  let known: readonly Item[] = []
  return (items) => {
    if (items.length !== known.length || items.some((item, index) => item !== known[index])) known = items
    return known
  }
}

/** Like `createSameItems`, for lists that are concatenated repeatedly. */
export function createSameList<Item>(): (lists: readonly (readonly Item[])[]) => readonly Item[] {
  const same = createSameItems<readonly Item[]>()
  let known = same([])
  let joined: readonly Item[] = []
  return (lists) => {
    if (same(lists) !== known) [known, joined] = [lists, ([] as Item[]).concat(...lists)]
    return joined
  }
}
