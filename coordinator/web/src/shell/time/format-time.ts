const DATE_AND_TIME = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'short' })
const DATE = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium' })

/**
 * Formats a timestamp as `18 Dec 2026, 16:10` in the browser's time zone.
 *
 * @param at - RFC 3339 timestamp
 */
export function describeTime(at: string): string {
  return DATE_AND_TIME.format(new Date(at))
}

/**
 * Formats a timestamp as `18 Dec 2026`.
 *
 * @param at - RFC 3339 timestamp
 */
export function describeDay(at: string): string {
  return DATE.format(new Date(at))
}

/** Formats a wait time: `44 s`, `9 min 44 s`, `23 h 59 min`. */
export function describePause(seconds: number): string {
  if (seconds < 60) return `${seconds} s`
  const minutes = Math.floor(seconds / 60)
  return minutes < 60 ? `${minutes} min ${seconds % 60} s` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`
}
