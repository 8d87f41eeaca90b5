const NEXT = 'muster.next'

let reply = ''

/**
 * Removes the identity provider's response from the `/signin/with/PROVIDER` URL so that it stays out of the browser
 * history. Call once at startup, before anything else reads the URL.
 */
export function takeReplyFromUrl(): void {
  if (!/^\/signin\/with\/[^/]+$/.test(window.location.pathname)) return
  reply = window.location.search
  window.history.replaceState(window.history.state, '', window.location.pathname)
}

/** The query string that the identity provider redirected with, or an empty string. */
export function providerReply(): string {
  return reply
}

/** Saves the page to return to after the identity provider redirects back. */
export function rememberNext(next: string): void {
  try {
    sessionStorage.setItem(NEXT, next)
  } catch {
    // Storage is blocked, so the user returns to the dashboard.
  }
}

/** The page saved by `rememberNext`, if any. */
export function rememberedNext(): string | undefined {
  try {
    return sessionStorage.getItem(NEXT) ?? undefined
  } catch {
    return undefined
  }
}
