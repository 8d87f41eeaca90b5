/**
 * Whether a date or time exists in the calendar. `Date.parse` alone accepts February 30 as a day in March.
 *
 * @param text - ISO 8601, starting with the date
 */
export function isRealTime(text: string): boolean {
  const day = text.slice(0, 10)
  const midnight = Date.parse(`${day}T00:00:00Z`)
  if (Number.isNaN(midnight) || Number.isNaN(Date.parse(text))) return false
  return new Date(midnight).toISOString().startsWith(day)
}
