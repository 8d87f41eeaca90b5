import { createHash, createHmac } from 'node:crypto'
import type { PlayedRequest } from './fake-server.ts'

/** An access key of a fake account. */
export interface AwsKey {
  readonly id: string
  readonly secret: string
}

const MAX_AGE_MS = 5 * 60_000

/** Returns EC2's reason for rejecting a request, or undefined if its version 4 signature is valid. */
export function signatureProblem(request: PlayedRequest, key: AwsKey, now: number): string | undefined {
  const form =
    /^AWS4-HMAC-SHA256 Credential=([^/]+)\/(\d{8}\/[\w-]+\/ec2\/aws4_request), ?SignedHeaders=([\w;-]+), ?Signature=(\w+)$/
  const [, id, scope = '', names = '', signature] = form.exec(request.headers['authorization'] ?? '') ?? []
  if (signature === undefined) return 'MissingAuthenticationToken'
  if (id !== key.id) return 'AuthFailure'
  const date = request.headers['x-amz-date'] ?? ''
  const sentAt = Date.parse(date.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/, '$1-$2-$3T$4:$5:$6Z'))
  if (!(Math.abs(now - sentAt) <= MAX_AGE_MS)) return 'RequestExpired'
  if (!scope.startsWith(date.slice(0, 8)) || !names.split(';').includes('host')) return 'SignatureDoesNotMatch'
  const [path = '', query = ''] = request.target.split('?')
  const headers = names
    .split(';')
    .map((name) => `${name}:${(request.headers[name] ?? '').trim().replaceAll(/ +/g, ' ')}\n`)
  const canonical = [request.method, path, query, headers.join(''), names, sha256(request.body)].join('\n')
  const text = ['AWS4-HMAC-SHA256', date, scope, sha256(canonical)].join('\n')
  const signingKey = scope.split('/').reduce<string | Buffer>((secret, part) => hmac(secret, part), `AWS4${key.secret}`)
  return hmac(signingKey, text).toString('hex') === signature ? undefined : 'SignatureDoesNotMatch'
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

function hmac(key: string | Buffer, text: string): Buffer {
  return createHmac('sha256', key).update(text).digest()
}
