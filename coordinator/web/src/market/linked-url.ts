const KEY = 'muster-market-link'
const PATH = /^\/market\/([^/]+\/[^/]+)$/

/** A link from another site to a market listing. */
interface EntryAddress {
  /** `OWNER/NAME`, URL-encoded. */
  readonly entry: string
  /** The URL fragment, which contains parameter values. */
  readonly hash: string
}

/**
 * Moves a listing link's parameter values from the URL into session storage, so that they stay out of the history but
 * survive a sign-in redirect. Call once at startup.
 */
export function takeValuesFromUrl(): void {
  const [, entry] = PATH.exec(window.location.pathname) ?? []
  if (entry === undefined) return
  const link: EntryAddress = { entry, hash: window.location.hash }
  window.sessionStorage.setItem(KEY, JSON.stringify(link))
  window.history.replaceState(window.history.state, '', window.location.pathname)
}

/** The most recent listing link opened in this tab. */
export function followedLink(): EntryAddress | undefined {
  const stored = window.sessionStorage.getItem(KEY)
  return stored === null ? undefined : JSON.parse(stored)
}
