/** Formats epoch milliseconds as RFC 3339 in UTC, the API's time format. */
export function wireTime(ms: number): string {
  return new Date(ms).toISOString()
}
