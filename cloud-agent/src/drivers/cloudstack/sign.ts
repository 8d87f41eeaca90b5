import { createHmac } from 'node:crypto'
import type { Secret } from '@muster/protocol/secret.ts'

/** A key of an account, as its web page shows it. */
export interface CloudstackKey {
  readonly apiKey: string
  readonly secretKey: Secret
}

/** A request is worthless to whoever finds it in a log later. */
const LIFE_MS = 5 * 60_000

/** The query of a request with its signature (version 3, which ends). Names of parameters are in small letters. */
export function signedQuery(
  parameters: Readonly<Record<string, string>>,
  { apiKey, secretKey }: CloudstackKey,
  now: number,
): string {
  const expires = `${new Date(now + LIFE_MS).toISOString().slice(0, 19)}Z`
  const all = { ...parameters, response: 'json', apikey: apiKey, signatureversion: '3', expires }
  const query = Object.entries(all)
    .toSorted(([left], [right]) => (left < right ? -1 : 1))
    .map(([name, value]) => `${name}=${encode(value)}`)
    .join('&')
  const signature = createHmac('sha1', secretKey.reveal()).update(query.toLowerCase()).digest('base64')
  return `${query}&signature=${encode(signature)}`
}

/** As Java does it, since the server signs what it has encoded again. */
function encode(text: string): string {
  return encodeURIComponent(text).replaceAll(/[!'()~]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`)
}
