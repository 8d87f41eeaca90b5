/** Wakes all tasks that are waiting for a change. A notification is lost if nothing is waiting. */
export interface Notifier {
  notify(): void
  /** Resolves at the next notification. Rejects with the signal's reason when aborted. */
  next(signal: AbortSignal): Promise<void>
}

/** Creates a notifier. Aborted listeners are removed, so they do not leak. */
export function createNotifier(): Notifier {
  const listeners = new Set<() => void>()
  return {
    notify() {
      const waiting = [...listeners]
      listeners.clear()
      for (const listener of waiting) listener()
    },
    next(signal) {
      return new Promise((resolve, reject) => {
        if (signal.aborted) {
          reject(signal.reason)
          return
        }
        const onAbort = () => {
          listeners.delete(onNotify)
          reject(signal.reason)
        }
        const onNotify = () => {
          signal.removeEventListener('abort', onAbort)
          resolve()
        }
        signal.addEventListener('abort', onAbort, { once: true })
        listeners.add(onNotify)
      })
    },
  }
}
