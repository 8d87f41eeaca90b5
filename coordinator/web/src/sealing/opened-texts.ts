import { useSyncExternalStore } from 'react'

/**
 * Unsealed texts, keyed by the digest of the sealed body. They are kept only in memory, until the page closes or the
 * user signs out.
 */
const opened = new Map<string, string>()
const listeners = new Set<() => void>()

function notify(): void {
  for (const listener of listeners) listener()
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener)
  return () => listeners.delete(listener)
}

/** Caches an unsealed text until the page closes. */
export function rememberOpened(digest: string, text: string): void {
  opened.set(digest, text)
  notify()
}

/** Clears all unsealed texts. Called at sign-out. */
export function forgetOpened(): void {
  opened.clear()
  notify()
}

/** Returns a sealed version's text, or undefined if it has not been unsealed. */
export function useOpened(digest: string | undefined): string | undefined {
  return useSyncExternalStore(subscribe, () => (digest === undefined ? undefined : opened.get(digest)))
}

/** Resolves with a sealed version's text once it is unsealed. Rejects with the signal's reason if aborted. */
export function textOnceOpened(digest: string, signal: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    const check = () => {
      const text = opened.get(digest)
      if (text === undefined && !signal.aborted) return
      stop()
      signal.removeEventListener('abort', check)
      if (text === undefined) reject(signal.reason)
      else resolve(text)
    }
    const stop = subscribe(check)
    signal.addEventListener('abort', check)
    check()
  })
}
