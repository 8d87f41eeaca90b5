import { parseJson } from '@muster/protocol/encoding/json.ts'
import type { InstanceFailure } from '../../cloud/cloud.ts'
import { CloudError, type CloudErrorCode, cloudWords } from '../../cloud/cloud-error.ts'
import { clockSkew } from '../../http/clock-skew.ts'
import type { CloudAnswer } from '../../http/cloud-http.ts'

const HINTS: Readonly<Partial<Record<CloudErrorCode, string>>> = {
  auth: 'Check the two keys: a new pair invalidates the old one.',
  denied: 'Compare the role of the account with docs/guides/clouds/cloudstack.md.',
  quota: 'Ask the operators of the cloud for a higher limit, or allow this agent fewer machines.',
}

/** The error for an answer that is no success. */
export function refusalOf(answer: CloudAnswer, isRepeatable: boolean, now: number): CloudError {
  const { errorcode = answer.status, errortext } = reasonIn(answer.text)
  const words = wordsOf(errortext ?? answer.text.slice(0, 10_000).replaceAll(/<[^>]{0,200}>/g, ' '))
  const isFromCloud = errortext !== undefined
  const code = isFromCloud ? codeOf(errorcode, words, isRepeatable) : codeOfProxy(answer.status, isRepeatable)
  const skew = code === 'auth' ? clockSkew(answer, now) : undefined
  if (skew !== undefined) {
    return new CloudError('auth', `CloudStack refuses the signature because ${skew}`, {
      hint: 'Let NTP set the clock, for example with: timedatectl set-ntp true',
    })
  }
  const hint = HINTS[code]
  return new CloudError(code, `CloudStack answered ${errorcode}: ${words}`, hint === undefined ? {} : { hint })
}

/** Why a job has failed. */
export function failureOf(result: unknown): InstanceFailure {
  const { errorcode = 530, errortext = 'the cloud gives no reason' } = reasonOf(result)
  const words = wordsOf(errortext)
  return { code: codeOf(errorcode, words, true), words }
}

function codeOf(errorcode: number, words: string, isRepeatable: boolean): CloudErrorCode {
  if (/already exists in the network domain/i.test(words)) return 'conflict'
  switch (errorcode) {
    case 401:
    case 511:
      return 'auth'
    case 429:
      return 'throttled'
    case 531:
      return 'denied'
    case 532:
    case 535:
      return 'quota'
    case 533:
    case 534:
      return 'capacity'
    case 536:
      return 'unavailable'
    case 537:
      return 'invalid'
  }
  if (/insufficient\w* .{0,40}capacity|unable to create a deployment/i.test(words)) return 'capacity'
  if (errorcode >= 500) return isRepeatable ? 'unavailable' : 'ambiguous'
  return 'invalid'
}

/** A proxy that gives up may have passed the request on. */
function codeOfProxy(status: number, isRepeatable: boolean): CloudErrorCode {
  return (status >= 500 || status === 408 || status < 300) && !isRepeatable ? 'ambiguous' : 'unavailable'
}

interface Reason {
  readonly errorcode?: number
  readonly errortext?: string
}

/** `{"…response": {"errorcode": 431, "errortext": "…"}}` */
function reasonIn(text: string): Reason {
  const answer = parseJson(text)
  return typeof answer === 'object' && answer !== null ? reasonOf(Object.values(answer)[0]) : {}
}

function reasonOf(value: unknown): Reason {
  const { errorcode, errortext }: { errorcode?: unknown; errortext?: unknown } =
    typeof value === 'object' && value !== null ? value : {}
  return {
    ...(typeof errorcode === 'number' ? { errorcode } : {}),
    ...(typeof errortext === 'string' ? { errortext } : {}),
  }
}

/** Refused user-data comes back in the message, encoded: nothing else there is as long without a space. */
function wordsOf(text: string): string {
  return cloudWords(text.slice(0, 1_000_000).replaceAll(/[\w+/=%]{40,}/g, '…'))
}
