const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec']

/**
 * Formats a time independently of locale: `22 Nov 2026 15:04 UTC`.
 *
 * @param time - ISO 8601 in UTC, as the API returns it
 */
export function formatTime(time: string): string {
  const [, year, month, day, clock] = /^(\d+)-(\d+)-(\d+)T(\d+:\d+)/.exec(time) ?? []
  return `${day} ${MONTHS[Number(month) - 1]} ${year} ${clock} UTC`
}

/** Formats only the date: `22 Nov 2026`. */
export function formatDay(time: string): string {
  return formatTime(time).split(' ').slice(0, 3).join(' ')
}
