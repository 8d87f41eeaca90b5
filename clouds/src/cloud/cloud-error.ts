import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/**
 * Why a cloud request failed.
 * - `auth`: the credentials are invalid or expired
 * - `denied`: the credentials lack a permission
 * - `quota`: the account's quota is exceeded
 * - `capacity`: the cloud has no capacity for this flavor right now
 * - `throttled`: too many requests
 * - `invalid`: the request can never succeed (bad image, flavor, network or user-data)
 * - `conflict`: the name or lock is already in use
 * - `unavailable`: the request definitely had no effect, so a retry is safe
 * - `ambiguous`: the request may or may not have taken effect
 * - `not-admitted`: no request was sent, because the machine could not have joined its cluster
 */
export type CloudErrorCode =
  | 'auth'
  | 'denied'
  | 'quota'
  | 'capacity'
  | 'throttled'
  | 'invalid'
  | 'conflict'
  | 'unavailable'
  | 'ambiguous'
  | 'not-admitted'

/** A failed cloud request (exit code 69). The message includes the cloud's own error text, truncated. */
export class CloudError extends CodedError<CloudErrorCode> {
  /** Whether an idempotent request may succeed if it is sent again. */
  get isTransient(): boolean {
    return ['unavailable', 'ambiguous', 'throttled'].includes(this.code) && this.details['isTransient'] !== false
  }
}

/** Maximum length of error text from a cloud. */
const MAX_CLOUD_MESSAGE_CHARS = 300

/**
 * Reduces a cloud's error text to one truncated, printable line.
 *
 * @param secrets - strings to redact, because clouds echo rejected input
 */
export function sanitizeCloudMessage(text: string, secrets: readonly string[] = []): string {
  const clean = secrets
    .filter((secret) => secret !== '')
    .reduce((rest, secret) => rest.replaceAll(secret, '…'), text)
    .replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\s]+/gu, ' ')
    .trim()
  return clean.length > MAX_CLOUD_MESSAGE_CHARS ? `${clean.slice(0, MAX_CLOUD_MESSAGE_CHARS - 1)}…` : clean
}
