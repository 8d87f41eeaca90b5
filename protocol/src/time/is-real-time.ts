/**
 * Whether the calendar has a day or a time: `Date.parse` alone takes 30 February for a day in March.
 *
 * @param text - ISO 8601, beginning with the day
 */
export function isRealTime(text: string): boolean {
  const day = text.slice(0, 10)
  const midnight = Date.parse(`${day}T00:00:00Z`)
  if (Number.isNaN(midnight) || Number.isNaN(Date.parse(text))) return false
  return new Date(midnight).toISOString().startsWith(day)
}
