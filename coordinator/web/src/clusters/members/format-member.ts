const SPANS = [
  { ms: 86_400_000, unit: 'd' },
  { ms: 3_600_000, unit: 'h' },
  { ms: 60_000, unit: 'min' },
  { ms: 1_000, unit: 's' },
] as const

/** Formats a duration compactly: `4 s`, `3 min`, `2 h`, `5 d`. Anything under a second is `0 s`. */
export function formatShortDuration(ms: number): string {
  const span = SPANS.find((candidate) => ms >= candidate.ms)
  return span === undefined ? '0 s' : `${Math.floor(ms / span.ms)} ${span.unit}`
}

/**
 * Converts an age from a response into a timestamp on the browser's clock, which may differ from the coordinator's.
 *
 * @param receivedAt - when the browser received the response, in epoch milliseconds
 * @returns an RFC 3339 timestamp
 */
export function timeOfAge(ageMs: number, receivedAt: number): string {
  return new Date(receivedAt - ageMs).toISOString()
}
