/**
 * Parses the HTTP(S) URL of a server, to which paths are appended.
 *
 * @returns undefined if it has a query, a fragment or credentials, which would end up in logs and messages
 */
export function parseBaseUrl(text: string): URL | undefined {
  const url = URL.parse(text)
  if (url === null || !/^https?:$/.test(url.protocol)) return undefined
  return url.href === url.origin + url.pathname ? url : undefined
}
