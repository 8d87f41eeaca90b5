import { EVERY_TOPIC } from './store/store.ts'

/** One waiter's view of its topics. */
export interface Subscription {
  /**
   * Resolves immediately if a topic was notified since the last `wait`, otherwise at the next notification or abort.
   * Never rejects.
   */
  wait(signal: AbortSignal): Promise<void>
  close(): void
}

/** In-process notifications for requests that wait for a change. */
export interface Wakeups {
  /** Subscribes to topics. Subscribe before reading, so that a commit between the read and the wait is not missed. */
  subscribe(...topics: readonly string[]): Subscription
  /** @param topic - EVERY_TOPIC wakes all */
  notify(topic: string): void
  /** Number of open subscriptions. */
  readonly size: number
}

/** Creates the notifier of one process. */
export function createWakeups(): Wakeups {
  const topics = new Map<string, Set<() => void>>()
  let size = 0

  function subscribe(...requested: readonly string[]): Subscription {
    let isNotified = false
    let wake: () => void = () => undefined
    const listener = () => {
      isNotified = true
      wake()
    }
    for (const topic of requested) topics.getOrInsert(topic, new Set()).add(listener)
    size += 1
    let isOpen = true
    return {
      async wait(signal) {
        if (!isNotified && !signal.aborted) {
          const woken = Promise.withResolvers<void>()
          wake = woken.resolve
          signal.addEventListener('abort', wake, { once: true })
          await woken.promise
          signal.removeEventListener('abort', wake)
        }
        isNotified = false
      },
      close() {
        if (!isOpen) return
        isOpen = false
        size -= 1
        for (const topic of requested) {
          const listeners = topics.get(topic)
          listeners?.delete(listener)
          if (listeners?.size === 0) topics.delete(topic)
        }
      },
    }
  }

  return {
    subscribe,
    notify: (topic) => {
      const all = topic === EVERY_TOPIC ? [...topics.values()] : [topics.get(topic) ?? []]
      for (const listeners of all) for (const listener of listeners) listener()
    },
    get size() {
      return size
    },
  }
}
