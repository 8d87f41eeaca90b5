/**
 * Returns the page to open after sign-in, from the `next` parameter. Only same-origin paths are accepted, to prevent
 * open redirects.
 */
export function nextPage(next: unknown): string {
  return typeof next === 'string' && /^\/(?![/\\])/.test(next) && next.length <= 2000 ? next : '/'
}
