import { createHmac } from 'node:crypto'

/** Keys of a fake account. */
export interface CloudstackKeys {
  readonly apikey: string
  readonly secretkey: string
}

/** Whether CloudStack would accept the signature of a request with these parameters. */
export function isSigned(parameters: ReadonlyMap<string, string>, keys: CloudstackKeys, now: number): boolean {
  const named = (selected: string) => [...parameters].find(([name]) => name.toLowerCase() === selected)?.[1]
  if (named('apikey') !== keys.apikey) return false
  // Version 3 signatures expire. Older ones never do, and some clouds reject them.
  if (named('signatureversion') !== '3' || !(Date.parse(named('expires') ?? '') >= now)) return false
  const text = [...parameters]
    .filter(([name]) => name.toLowerCase() !== 'signature')
    .toSorted(([left], [right]) => (left < right ? -1 : 1))
    .map(([name, value]) => `${name}=${encode(value)}`)
    .join('&')
    .toLowerCase()
  return createHmac('sha1', keys.secretkey).update(text).digest('base64') === named('signature')
}

/** Encodes text like Java's `URLEncoder`, but with `%20` for spaces. */
function encode(text: string): string {
  const kept = /[A-Za-z0-9.*_-]/
  const bytes = [...Buffer.from(text)].map((byte) => [String.fromCharCode(byte), byte] as const)
  return bytes
    .map(([sign, byte]) => (byte < 128 && kept.test(sign) ? sign : `%${byte.toString(16).padStart(2, '0')}`))
    .join('')
}
