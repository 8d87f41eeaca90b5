import { parseJson } from '@muster/protocol/encoding/json.ts'
import { CloudError, type CloudErrorCode, cloudWords } from '../../cloud/cloud-error.ts'
import type { CloudAnswer } from '../../http/cloud-http.ts'

/** What is known of a refused request. */
export interface RefusedRequest {
  /** Whether an instance may have been made in spite of the answer. */
  readonly isRepeatable: boolean
  /** What the request held and no message may hold. */
  readonly secrets: readonly string[]
}

const HINTS: Readonly<Partial<Record<CloudErrorCode, string>>> = {
  auth: 'Let the server trust the certificate in the file of `credentials`: incus config trust add-certificate FILE',
  denied: 'Check that the certificate is allowed to use the project of the settings.',
  quota: 'Raise the limits of the project, or allow this agent fewer machines.',
}

/** The error for an answer that is no success. */
export function refusalOf(answer: CloudAnswer, { isRepeatable, secrets }: RefusedRequest): CloudError {
  const said = errorIn(answer)
  // Whatever stands before the server may have passed the request on.
  if (said === undefined) {
    const words = cloudWords(answer.text.slice(0, 10_000).replaceAll(/<[^>]{0,200}>/g, ' '), secrets)
    return refusal(isRepeatable ? 'unavailable' : 'ambiguous', `The server answered ${answer.status}: ${words}`)
  }
  const words = cloudWords(said, secrets)
  return refusal(codeOf(answer.status, words), `The server answered ${answer.status}: ${words}`)
}

/** The error for work that the server has begun and given up: it then removes what there was of it. */
export function failureOf(error: string, secrets: readonly string[]): CloudError {
  const words = cloudWords(error, secrets)
  return refusal(codeOf(undefined, words), `The server has given up: ${words}`)
}

/** The error for a client whose certificate the server does not know. */
export function untrusted(): CloudError {
  return refusal('auth', 'The server does not trust the certificate of this agent')
}

/** Whether the server itself says that there is no such thing in the project; a missing project is a wrong setting. */
export function isNotFound(answer: CloudAnswer): boolean {
  const said = answer.status === 404 ? errorIn(answer) : undefined
  return said !== undefined && !/project/i.test(said)
}

function refusal(code: CloudErrorCode, message: string): CloudError {
  const hint = HINTS[code]
  return new CloudError(code, message, hint === undefined ? {} : { hint })
}

/** Statuses tell little: a full project is 500, and whatever goes wrong later 400. */
function codeOf(status: number | undefined, words: string): CloudErrorCode {
  if (/reached maximum/i.test(words)) return 'quota'
  if (/already exists|is busy running/i.test(words)) return 'conflict'
  if (/no space left|cannot allocate memory|no (suitable|available) cluster member/i.test(words)) return 'capacity'
  if (status === 401 || status === 403) return 'denied'
  if (status === 429) return 'throttled'
  if (status !== undefined && status < 500) return 'invalid'
  return NEVER.test(words) ? 'invalid' : 'unavailable'
}

/** What no second try will change: profiles, networks, pools and images that are wrong or missing. */
const NEVER =
  /not found|not provided|doesn't (exist|match)|unknown|invalid|forbidden|not (allowed|supported)|failed parsing/i

/** `{"type": "error", "error_code": 404, "error": "Instance not found"}` */
function errorIn({ text }: CloudAnswer): string | undefined {
  const body = parseJson(text)
  if (typeof body !== 'object' || body === null || !('error' in body)) return undefined
  return typeof body.error === 'string' && body.error !== '' ? body.error : undefined
}
