import { readInvitation } from '@muster/protocol/wire/groups.ts'

const KEY = 'muster-invitation'

/**
 * Takes an invitation out of the address of `/groups/join` before anything else reads it, so that it gets into no history, no
 * bookmark and no later request. It stays in this tab until it is used: the person may have to sign in elsewhere first. Called
 * once, when the program starts.
 */
export function takeInvitationFromAddress(): void {
  if (window.location.pathname !== '/groups/join' || window.location.hash === '') return
  const token = readInvitation(window.location.hash)
  if (token !== undefined) window.sessionStorage.setItem(KEY, token)
  window.history.replaceState(window.history.state, '', window.location.pathname)
}

/** The invitation of the link that led here, or empty. */
export function linkedInvitation(): string {
  return window.sessionStorage.getItem(KEY) ?? ''
}

/** Forgets it, once it was used. */
export function forgetLinkedInvitation(): void {
  window.sessionStorage.removeItem(KEY)
}
