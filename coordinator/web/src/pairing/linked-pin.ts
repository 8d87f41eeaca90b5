import { pinFromUrl } from './pin-input.ts'

let linked = ''

/**
 * Removes the PIN from the `/pair` URL so that it stays out of history, bookmarks and later requests. Call once at
 * startup, before anything else reads the URL.
 */
export function takePinFromUrl(): void {
  if (window.location.pathname !== '/pair') return
  linked = pinFromUrl(window.location.search, window.location.hash)
  if (linked === '') return
  const url = new URL(window.location.href)
  url.searchParams.delete('code')
  url.hash = ''
  window.history.replaceState(window.history.state, '', url)
}

/** The PIN from the URL, or an empty string. */
export function linkedPin(): string {
  return linked
}

/** Clears the PIN after use. */
export function forgetLinkedPin(): void {
  linked = ''
}
