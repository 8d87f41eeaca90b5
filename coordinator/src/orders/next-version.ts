import { ApiError } from '../http/errors/api-error.ts'

/** Maximum versions that a list can skip. Without it, jumping to the highest number would block all later lists. */
const MAX_VERSION_GAP = 10_000

/**
 * Rejects a signed list that is not based on the latest version, which means that two clients changed it concurrently.
 *
 * @param after - the base version; after a restore from backup, the new version can be more than one above it
 * @throws {ApiError} keyring-changed
 */
export function requireNext(
  latest: number,
  { version, after = version - 1 }: { readonly version: number; readonly after?: number },
): void {
  if (after !== latest || version <= latest || version > latest + MAX_VERSION_GAP) throw new ApiError('keyring-changed')
}
