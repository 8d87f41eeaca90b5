import { parseJson } from '@muster/protocol/encoding/json.ts'
import type { InstanceFailure } from '../../cloud/cloud.ts'
import { CloudError, type CloudErrorCode, cloudWords } from '../../cloud/cloud-error.ts'
import type { CloudAnswer } from '../../http/cloud-http.ts'

/** What is known of a refused request. */
export interface RefusedRequest {
  /** Names the service in the message. */
  readonly service: string
  /** Whether an instance may have been made in spite of the answer. */
  readonly isRepeatable: boolean
  /** What the request held and no message may hold. */
  readonly secrets: readonly string[]
}

/** The error for an answer that is no success. */
export function refusalOf(answer: CloudAnswer, { service, isRepeatable, secrets }: RefusedRequest): CloudError {
  const words = wordsOf(answer, secrets)
  // A proxy answers 502, 503 and 504 while the service behind it goes on with the request.
  const code = answer.status >= 500 && !isRepeatable ? 'ambiguous' : codeOf(answer, words, isRepeatable)
  const hint = HINTS[code]
  return new CloudError(code, `${service} answered ${answer.status}: ${words}`, hint === undefined ? {} : { hint })
}

const HINTS: Readonly<Partial<Record<CloudErrorCode, string>>> = {
  auth: 'The user, password or credential is wrong or has expired: make a new credential in the web pages of the cloud.',
  denied: 'The account needs the role `member` in its project.',
}

/** Nova says 403 for full accounts, for missing rights, and for flavors that need a volume. */
function codeOf({ status, headers }: CloudAnswer, words: string, isRepeatable: boolean): CloudErrorCode {
  if (/quota|OverLimit/i.test(words) && status >= 400 && status < 500) return 'quota'
  switch (status) {
    case 401:
      return 'auth'
    case 403:
      return /flavor|disk|image/i.test(words) && !/policy/i.test(words) ? 'invalid' : 'denied'
    case 409:
      if (/no more ip addresses|IpAddressGenerationFailure/i.test(words)) return 'capacity'
      return isRepeatable ? 'unavailable' : 'conflict'
    case 413:
      return headers['retry-after'] === undefined ? 'quota' : 'throttled'
    case 429:
      return 'throttled'
    default:
      return status >= 400 && status < 500 ? 'invalid' : 'unavailable'
  }
}

/** Why a server is in the status ERROR. */
export function failureOf(fault: { readonly code?: number; readonly message?: string } | undefined): InstanceFailure {
  const words = cloudWords(withoutEncoded(fault?.message ?? 'the cloud gives no reason'))
  if (fault?.code === 413 || /quota/i.test(words)) return { code: 'quota', words }
  if (/no valid host|exhausted all hosts|insufficient|no more ip addresses/i.test(words)) {
    return { code: 'capacity', words }
  }
  return { code: fault?.code === 400 ? 'invalid' : 'unavailable', words }
}

/** `{"badRequest": {"message": …}}`, `{"NeutronError": {"type": …, "message": …}}`, or the page of glance or a proxy. */
function wordsOf({ text }: CloudAnswer, secrets: readonly string[]): string {
  const [body] = Object.values(recordOf(parseJson(text)))
  const { type, message } = recordOf(body)
  const said = [type, message].filter((part) => typeof part === 'string').join(': ')
  return cloudWords(withoutEncoded(said === '' ? text.replaceAll(/<[^>]{0,200}>/g, ' ') : said), secrets)
}

/** Nova repeats user-data that it refuses, whole or cut: nothing else in its messages is as long without a space. */
function withoutEncoded(text: string): string {
  return text.slice(0, 1_000_000).replaceAll(/[A-Za-z0-9+/=]{40,}/g, '…')
}

function recordOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? { ...value } : {}
}
