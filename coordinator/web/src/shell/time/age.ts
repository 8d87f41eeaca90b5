const UNITS = [
  { seconds: 86_400, name: 'day' },
  { seconds: 3_600, name: 'hour' },
  { seconds: 60, name: 'minute' },
  { seconds: 1, name: 'second' },
] as const

const formatter = new Intl.RelativeTimeFormat('en', { numeric: 'auto' })

/**
 * Formats a relative time, such as "12 seconds ago". Future times caused by clock skew are shown as "now".
 *
 * @param at - RFC 3339 timestamp
 * @param now - epoch milliseconds
 */
export function describeAge(at: string, now: number): string {
  const seconds = Math.max(0, Math.round((now - Date.parse(at)) / 1000))
  const unit = UNITS.find((candidate) => seconds >= candidate.seconds)
  return unit === undefined ? 'now' : formatter.format(-Math.floor(seconds / unit.seconds), unit.name)
}
