/**
 * Keeps a list until it has other items.
 *
 * @returns gives the same array as before as long as the items are the same ones: others need not look at it again
 */
export function createSameItems<Item>(): (items: readonly Item[]) => readonly Item[] {
  let known: readonly Item[] = []
  return (items) => {
    if (items.length !== known.length || items.some((item, index) => item !== known[index])) known = items
    return known
  }
}

/** The same for lists that are joined again and again. */
export function createSameList<Item>(): (lists: readonly (readonly Item[])[]) => readonly Item[] {
  const same = createSameItems<readonly Item[]>()
  let known = same([])
  let joined: readonly Item[] = []
  return (lists) => {
    if (same(lists) !== known) [known, joined] = [lists, ([] as Item[]).concat(...lists)]
    return joined
  }
}
