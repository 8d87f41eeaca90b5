/** A FIFO queue with a fixed capacity. */
export interface BoundedQueue<T> {
  /** Adds an item. Returns false if the queue is full. */
  push(item: T): boolean
  /**
   * Removes the oldest item, waiting for one if necessary. Waiting consumers are served in order.
   *
   * @throws `signal.reason` when aborted while waiting
   */
  take(signal: AbortSignal): Promise<T>
  readonly size: number
}

/** Creates an empty queue. @param options.capacity - maximum number of items, at least 1 */
export function createBoundedQueue<T>(options: { readonly capacity: number }): BoundedQueue<T> {
  const items: T[] = []
  const takers: ((item: T) => void)[] = []
  return {
    push(item) {
      const taker = takers.shift()
      if (taker !== undefined) {
        taker(item)
        return true
      }
      if (items.length >= options.capacity) return false
      items.push(item)
      return true
    },
    take(signal) {
      return new Promise((resolve, reject) => {
        if (signal.aborted) {
          reject(signal.reason)
          return
        }
        if (items.length > 0) {
          resolve(items.shift() as T)
          return
        }
        const onAbort = () => {
          takers.splice(takers.indexOf(taker), 1)
          reject(signal.reason)
        }
        const taker = (item: T) => {
          signal.removeEventListener('abort', onAbort)
          resolve(item)
        }
        takers.push(taker)
        signal.addEventListener('abort', onAbort, { once: true })
      })
    },
    get size() {
      return items.length
    },
  }
}
