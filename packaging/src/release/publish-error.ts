import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Reasons why publishing or verifying a release fails.
 *
 * - `usage`: invalid arguments
 * - `exists`: a key file would be overwritten
 * - `bad-key`: the file is not an Ed25519 private key
 * - `bad-file`: a program is unreadable or does not print its version
 * - `older`: the channel already has a later release, so agents would reject this one
 */
export type PublishErrorCode = 'usage' | 'exists' | 'bad-key' | 'bad-file' | 'older'

/** A release failure. The exit code is 64 for `usage` and 65 otherwise. */
export class PublishError extends CodedError<PublishErrorCode> {}
