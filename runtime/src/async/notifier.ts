/** Wakes everything that waits for a change; a ring that nothing waits for is lost. */
export interface Notifier {
  notify(): void
  /** Resolves at the next ring; rejects with the signal's reason when aborted. */
  next(signal: AbortSignal): Promise<void>
}

/** A bell for any number of listeners; those that give up are removed, so that none gather over the months. */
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
