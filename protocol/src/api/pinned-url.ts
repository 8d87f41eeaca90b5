/*
 * A pinned URL, `https://HOST:PORT/pin/PIN`, names a coordinator with a self-signed certificate. PIN is the SHA-256 of its
 * public key. The pin looks like a path prefix so that it stays with the URL wherever paths are appended; it is never sent.
 */

const PINNED = /^(https:\/\/[^/?#]+)\/pin\/([\w-]{43})(?=$|[/?#])/i

/** The `code` of the error with which a `fetch` rejects a server that has another key. */
export const PIN_MISMATCH = 'ERR_TLS_PIN_MISMATCH'

/** Adds a pin to an HTTPS origin. */
export function pinnedUrl(origin: string, pin: string): string {
  return `${new URL(origin).origin}/pin/${pin}`
}

/** Separates a URL from its pin. Returns undefined if it has none. */
export function splitPinnedUrl(text: string): { readonly url: string; readonly pin: string } | undefined {
  const [prefix, origin, pin] = PINNED.exec(text) ?? []
  return prefix === undefined || pin === undefined ? undefined : { url: `${origin}${text.slice(prefix.length)}`, pin }
}

/** Whether a URL is meant to be pinned, but its pin is truncated or its scheme is not HTTPS. */
export function hasBrokenPin(url: URL): boolean {
  return /^\/pin(\/|$)/.test(url.pathname) && splitPinnedUrl(url.href) === undefined
}

/** Identifies a coordinator in local files: by its pin if it has one, because a gateway's address can change. */
export function coordinatorIdentity(server: string): string {
  const pin = splitPinnedUrl(server)?.pin
  return pin === undefined ? server : `pin:${pin}`
}

/** Whether a URL points to a loopback address. */
export function isLoopback(address: string): boolean {
  return /^(localhost|127\.\d+\.\d+\.\d+|\[::1\])$/.test(new URL(address).hostname)
}
