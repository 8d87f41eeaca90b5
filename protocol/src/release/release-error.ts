import { CodedError } from '../errors/coded-error.ts'

/**
 * Reasons why a channel cannot be trusted.
 *
 * - `too-large`: it exceeds the size limit
 * - `malformed`: this version cannot parse it
 * - `unknown-key`: it has no valid signature from a pinned key
 * - `wrong-channel`: it was signed for another channel
 * - `bad-keys`: the list of pinned keys is invalid or empty
 */
export type ReleaseErrorCode = 'too-large' | 'malformed' | 'unknown-key' | 'wrong-channel' | 'bad-keys'

/** A channel or a list of keys that cannot be used; exit code 65. */
export class ReleaseError extends CodedError<ReleaseErrorCode> {}
