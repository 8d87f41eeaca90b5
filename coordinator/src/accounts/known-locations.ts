import { createHmac } from 'node:crypto'
import { hostOf, networkOf } from '../address.ts'
import { hashToken, tokenKind } from '../token.ts'

/** The origin of a request. */
export interface Visitor {
  readonly address: string
  /** Its User-Agent header. */
  readonly userAgent: string | undefined
  /**
   * The token that this browser received at an earlier sign-in to any account. It outlives sessions and grants no
   * rights.
   */
  readonly browserToken: string | undefined
}

/** How long a browser or network is remembered after the last successful sign-in. */
export const KNOWN_LOCATION_TTL_MS = 180 * 24 * 60 * 60 * 1000

/**
 * Returns the token that identifies a browser at later sign-ins: its existing one, or one derived from the session
 * token. Deriving it lets later requests set the cookie without a write. The session token cannot be recovered from it.
 */
export function browserTokenFor(sessionToken: string, { browserToken = '' }: Visitor): string {
  if (tokenKind(browserToken) === 'msb') return browserToken
  return `msb_${createHmac('sha256', sessionToken).update('browser').digest('base64url')}`
}

/** The locations of a visitor, as the keys used in the store. */
export interface Locations {
  /** The IPv4 /24 or IPv6 /64. */
  readonly network: string
  readonly host: string
  readonly browser: string | undefined
}

/** Returns the location keys of a visitor. */
export function locationsOf({ address, browserToken }: Visitor): Locations {
  const host = hostOf(address)
  return {
    network: `network:${host.includes(':') ? host : networkOf(address)}`,
    host: `host:${host}`,
    browser: browserToken === undefined ? undefined : `browser:${hashToken(browserToken)}`,
  }
}

/** Flattens the locations into a list of store keys. */
export function listLocations({ network, host, browser }: Locations): readonly string[] {
  return [network, host, ...(browser === undefined ? [] : [browser])]
}
