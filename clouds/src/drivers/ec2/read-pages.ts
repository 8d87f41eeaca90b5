import { CloudError } from '../../cloud/cloud-error.ts'
import { readAllPages } from '../../http/pagination.ts'

/** One page of an EC2 list. A page may be empty even if more follow. */
export interface TokenPage<T> {
  readonly rows: readonly T[]
  readonly next: string | undefined
}

/** Maximum number of consecutive empty pages before the list is considered broken. */
const MAX_EMPTY_PAGES = 100

/** Reads all pages of a token-paginated list. @throws {CloudError} unavailable - the list loops or never ends */
export function readTokenPages<T extends { readonly id: string }>(
  read: (token: string | undefined) => Promise<TokenPage<T>>,
): Promise<readonly T[]> {
  let token: string | undefined
  return readAllPages(async () => {
    for (let empty = 0; empty < MAX_EMPTY_PAGES; empty++) {
      const { rows, next } = await read(token)
      if (next !== undefined && next === token) break
      token = next
      if (rows.length > 0 || next === undefined) return { rows, isLast: next === undefined }
    }
    throw new CloudError('unavailable', 'EC2 returned a list with no last page')
  })
}
