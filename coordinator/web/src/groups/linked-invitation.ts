import { readInvitation } from '@muster/protocol/wire/accounts/groups.ts'

const KEY = 'muster-invitation'

/**
 * Moves the invitation token from the `/groups/join` URL into session storage, so that it stays out of history,
 * bookmarks and later requests but survives a sign-in redirect. Call once at startup, before anything else reads the
 * URL.
 */
export function takeInvitationFromUrl(): void {
  if (window.location.pathname !== '/groups/join' || window.location.hash === '') return
  const token = readInvitation(window.location.hash)
  if (token !== undefined) window.sessionStorage.setItem(KEY, token)
  window.history.replaceState(window.history.state, '', window.location.pathname)
}

/** The invitation token from the URL, or an empty string. */
export function linkedInvitation(): string {
  return window.sessionStorage.getItem(KEY) ?? ''
}

/** Clears the invitation token after use. */
export function forgetLinkedInvitation(): void {
  window.sessionStorage.removeItem(KEY)
}
