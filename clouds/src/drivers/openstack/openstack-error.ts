import { parseJson } from '@muster/protocol/encoding/json.ts'
import { isTransientStatus } from '@muster/protocol/errors/transient.ts'
import type { InstanceFailure } from '../../cloud/cloud.ts'
import { CloudError, type CloudErrorCode, sanitizeCloudMessage } from '../../cloud/cloud-error.ts'
import type { CloudResponse } from '../../http/cloud-http.ts'

/** Context needed to classify a failed request. */
export interface FailedRequest {
  /** Service name for the error message. */
  readonly service: string
  /** Whether the request is safe to retry. If not, it may have created an instance despite the error. */
  readonly isRepeatable: boolean
  /** Strings in the request that must be redacted from error messages. */
  readonly secrets: readonly string[]
}

/** Converts an unsuccessful response to a `CloudError`. */
export function toCloudError(response: CloudResponse, { service, isRepeatable, secrets }: FailedRequest): CloudError {
  const message = extractMessage(response, secrets)
  // A proxy may return 502, 503 or 504 while the service behind it keeps processing the request.
  const code =
    (response.status >= 500 || response.status === 408) && !isRepeatable
      ? 'ambiguous'
      : codeOf(response, message, isRepeatable)
  const hint = HINTS[code]
  return new CloudError(code, `${service} returned ${response.status}: ${message}`, hint === undefined ? {} : { hint })
}

/** For `catch`: turns a missing permission into undefined. */
export function ignoreDenied(error: unknown): undefined {
  if (error instanceof CloudError && error.code === 'denied') return undefined
  throw error
}

/** For `catch`: gives the error about a missing permission a more specific next step. */
export function hintIfDenied(hint: string): (cause: unknown) => never {
  return (cause) => {
    throw cause instanceof CloudError && cause.code === 'denied'
      ? new CloudError('denied', cause.message, { cause, hint })
      : cause
  }
}

const HINTS: Readonly<Partial<Record<CloudErrorCode, string>>> = {
  auth: "The user, password or credential is wrong or has expired. Create a new credential in the cloud's dashboard.",
  denied: 'The account needs the `member` role in its project. If it has that, ask the operators about their policy.',
}

/**
 * Also inspects the message, because Nova returns 403 for exceeded quotas, missing permissions and flavors that need a
 * volume.
 */
function codeOf({ status, headers }: CloudResponse, message: string, isRepeatable: boolean): CloudErrorCode {
  if (/quota|OverLimit/i.test(message) && status >= 400 && status < 500) return 'quota'
  // Cinder refuses a change during another with 400, and Nova passes that on.
  if (status === 400 && /Invalid volume.*status must be/i.test(message) && !/snapshots/.test(message))
    return 'unavailable'
  switch (status) {
    case 401:
      return 'auth'
    case 403:
      return /flavor|disk|image/i.test(message) && !/policy/i.test(message) ? 'invalid' : 'denied'
    case 404:
      // Keystone's response to a login with one that was revoked.
      if (/Could not find Application Credential/i.test(message)) return 'auth'
      // A create can name something that does not exist. Otherwise the request has not reached the service.
      return /could not be found|is not reachable from/i.test(message) ? 'invalid' : 'unavailable'
    case 409:
      return codeOfConflict(message, isRepeatable)
    case 412:
      return 'unavailable'
    case 413:
      // Cinder sends `Retry-After: 0` with every exceeded limit.
      return (headers['retry-after'] ?? '0') === '0' ? 'quota' : 'throttled'
    case 429:
      return 'throttled'
    default:
      return status >= 400 && status < 500 && !isTransientStatus(status) ? 'invalid' : 'unavailable'
  }
}

function codeOfConflict(message: string, isRepeatable: boolean): CloudErrorCode {
  if (/no more ip addresses|IpAddressGenerationFailure/i.test(message)) return 'capacity'
  return isRepeatable && !/^\w+InUse:/.test(message) ? 'unavailable' : 'conflict'
}

/** Classifies the fault of a server in status ERROR. */
export function failureOf(fault: { readonly code?: number; readonly message?: string } | undefined): InstanceFailure {
  const message = sanitizeCloudMessage(redactBase64(fault?.message ?? 'no reason given'))
  if (fault?.code === 413 || /quota|LimitExceeded/i.test(message)) return { code: 'quota', message }
  if (/no valid host|exhausted all hosts|insufficient|no more ip addresses/i.test(message)) {
    return { code: 'capacity', message }
  }
  return { code: fault?.code === 400 ? 'invalid' : 'unavailable', message }
}

/**
 * Extracts the message from `{"badRequest": {"message": …}}`, `{"NeutronError": {"type": …, "message": …}}`, WebOb's
 * `{"message": …}`, or an HTML page from Glance or a proxy.
 */
function extractMessage({ text }: CloudResponse, secrets: readonly string[]): string {
  const json = recordOf(parseJson(text))
  if (typeof json['message'] === 'string')
    return sanitizeCloudMessage(redactBase64(stripTags(json['message'])), secrets)
  const [body] = Object.values(json)
  const { type, message } = recordOf(body)
  const rawMessage = [type, message].filter((part) => typeof part === 'string').join(': ')
  return sanitizeCloudMessage(redactBase64(rawMessage === '' ? stripTags(text) : rawMessage), secrets)
}

function stripTags(html: string): string {
  return html.replaceAll(/<[^>]{0,200}>/g, ' ')
}

/** Redacts long base64 runs, because Nova echoes rejected user-data in whole or in part. */
function redactBase64(text: string): string {
  return text.slice(0, 1_000_000).replaceAll(/[A-Za-z0-9+/=]{40,}/g, '…')
}

function recordOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? { ...value } : {}
}
