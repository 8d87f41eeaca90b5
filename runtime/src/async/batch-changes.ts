import type { Clock } from '../time/clock.ts'

/** With fewer items, every change is passed on at once. */
const MIN_ITEMS = 64
const DELAY_PER_ITEM_MS = 2
const MAX_DELAY_MS = 2000

/**
 * Combines the changes to a large collection into one delayed call. Listeners visit every item, and more items change
 * more often, so their work would otherwise grow with the square of its size.
 */
export function batchChanges(clock: Clock, size: () => number, notify: () => void): () => void {
  let isScheduled = false
  return () => {
    if (size() < MIN_ITEMS) return notify()
    if (isScheduled) return
    isScheduled = true
    void clock.sleep(Math.min(DELAY_PER_ITEM_MS * size(), MAX_DELAY_MS)).then(() => {
      isScheduled = false
      notify()
    })
  }
}
