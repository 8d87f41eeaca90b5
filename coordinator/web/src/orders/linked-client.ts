const HASH_PREFIX = '#client='

let linked = ''

/**
 * Removes a new client's keys from the `/settings` URL so that they stay out of history and bookmarks. Call once at
 * startup, before anything else reads the URL.
 */
export function takeClientFromUrl(): void {
  if (window.location.pathname !== '/settings' || !window.location.hash.startsWith(HASH_PREFIX)) return
  linked = window.location.hash.slice(HASH_PREFIX.length)
  window.history.replaceState(window.history.state, '', window.location.pathname)
}

/** The client keys from the URL, or an empty string. */
export function linkedClient(): string {
  return linked
}

/** Clears the client keys after use. */
export function forgetLinkedClient(): void {
  linked = ''
}

/** Returns the link that an authorized browser opens to authorize the client with these keys. */
export function linkOf(keys: string): string {
  return `${window.location.origin}/settings${HASH_PREFIX}${keys}`
}
