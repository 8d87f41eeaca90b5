const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec']

/**
 * `22 Nov 2026 15:04 UTC`: the same in each country, and readable in a log.
 *
 * @param time - ISO 8601 in UTC, as the API gives times
 */
export function timeWords(time: string): string {
  const [, year, month, day, clock] = /^(\d+)-(\d+)-(\d+)T(\d+:\d+)/.exec(time) ?? []
  return `${day} ${MONTHS[Number(month) - 1]} ${year} ${clock} UTC`
}

/** The day alone: `22 Nov 2026`. */
export function dayWords(time: string): string {
  return timeWords(time).split(' ').slice(0, 3).join(' ')
}
