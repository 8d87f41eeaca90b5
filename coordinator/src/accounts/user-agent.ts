/** Maximum stored length of a user agent. */
const MAX_LENGTH = 200

/** Sanitizes a User-Agent header for storage and display: printable ASCII, bounded in length, empty if absent. */
export function describeUserAgent(header: string | undefined): string {
  return (header ?? '')
    .replace(/[^\x20-\x7e]+/g, ' ')
    .replace(/ {2,}/g, ' ')
    .trim()
    .slice(0, MAX_LENGTH)
}
