import { decodeLink, type NewcomerLink } from '@muster/protocol/orders/link.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { setSignedInHint } from '../api/session-hint.ts'

const CLIENT_PREFIX = '#client='
const KEY_PREFIX = '#key='
const STORED_KEY = 'muster-client-key'

let linked = ''

/**
 * Removes keys from the URL so that they stay out of history and bookmarks: those of a new client to approve, or a client
 * key with which this browser links itself. Call once at startup, before anything else reads the URL.
 */
export function takeClientFromUrl(): void {
  const { pathname, search, hash } = window.location
  if (hash.startsWith(KEY_PREFIX)) {
    sessionStorage.setItem(STORED_KEY, hash.slice(KEY_PREFIX.length))
    // The demo's link arrives with a session that these pages have not started.
    setSignedInHint(true)
  } else if (hash.startsWith(CLIENT_PREFIX) && ['/settings', '/device'].includes(pathname)) {
    linked = hash.slice(CLIENT_PREFIX.length)
  } else return
  window.history.replaceState(window.history.state, '', pathname + search)
}

/** The client keys from the URL, or an empty string. */
export function linkedClient(): string {
  return linked
}

/** The client from the URL; undefined if there is none, or its link is incomplete. */
export function linkedNewcomer(): NewcomerLink | undefined {
  try {
    return decodeLink(linked)
  } catch {
    return undefined
  }
}

/** Clears the client keys after use. */
export function forgetLinkedClient(): void {
  linked = ''
}

/** Whether the URL had a client key that has not been used yet. */
export function hasClientKey(): boolean {
  return sessionStorage.getItem(STORED_KEY) !== null
}

/** Returns the client key from the URL, once. */
export function takeClientKey(): Secret | undefined {
  const key = sessionStorage.getItem(STORED_KEY)
  sessionStorage.removeItem(STORED_KEY)
  return key === null ? undefined : new Secret(key)
}

/** Returns the link that an authorized browser opens to authorize the client with these keys. */
export function linkOf(keys: string): string {
  return `${window.location.origin}/settings${CLIENT_PREFIX}${keys}`
}
