import { CloudError } from '../cloud/cloud-error.ts'

/** Maximum number of rows in a list, more than any real account has. */
const MAX_ROWS = 100_000

/** The position at which a page starts. */
export interface PageStart<T> {
  /** Last row of the previous page, or undefined for the first page. */
  readonly after: T | undefined
  /** Number of rows in all previous pages. */
  readonly offset: number
}

/** One page of a list. */
export interface Page<T> {
  readonly rows: readonly T[]
  readonly isLast: boolean
}

/**
 * Reads all pages of a list. Rows that appear twice because the list changed between pages are deduplicated.
 *
 * @throws {CloudError} unavailable - the list loops or never ends
 */
export async function readAllPages<T extends { readonly id: string }>(
  read: (start: PageStart<T>) => Promise<Page<T>>,
): Promise<readonly T[]> {
  const found = new Map<string, T>()
  let start: PageStart<T> = { after: undefined, offset: 0 }
  for (;;) {
    const { rows, isLast } = await read(start)
    const before = found.size
    for (const row of rows) found.set(row.id, row)
    if (isLast) return [...found.values()]
    if (found.size === before) throw endlessListError(`repeats itself after ${before} entries`)
    if (found.size > MAX_ROWS) throw endlessListError(`has more than ${MAX_ROWS} entries`)
    start = { after: rows.at(-1), offset: start.offset + rows.length }
  }
}

function endlessListError(problem: string): CloudError {
  return new CloudError('unavailable', `A list from the cloud ${problem}`)
}
