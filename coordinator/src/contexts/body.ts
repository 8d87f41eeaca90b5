import { createHash } from 'node:crypto'
import type { ContextFormat } from '@muster/protocol/wire/contexts/contexts.ts'
import { ApiError } from '../http/errors/api-error.ts'

/** Maximum size of a plain context. A sealed one is limited only by the API schema. */
const MAX_PLAIN_BYTES = 1_048_576

const ARMOR =
  /^-----BEGIN AGE ENCRYPTED FILE-----\r?\n(?:[A-Za-z0-9+/=]{1,64}\r?\n)+-----END AGE ENCRYPTED FILE-----\r?\n?$/

/** The metadata stored with a body. */
export interface BodyFacts {
  readonly digest: string
  readonly sizeBytes: number
}

/**
 * Validates a body as far as possible without decrypting it.
 *
 * @throws {ApiError} not-text, too-large, not-sealed
 */
export function inspectBody(format: ContextFormat, body: string): BodyFacts {
  if (!body.isWellFormed() || body.includes('\0')) throw new ApiError('not-text')
  const sizeBytes = Buffer.byteLength(body)
  if (format === 'plain' && sizeBytes > MAX_PLAIN_BYTES) {
    throw new ApiError(
      'too-large',
      `The maximum size of a context is ${MAX_PLAIN_BYTES} bytes; this one has ${sizeBytes}.`,
    )
  }
  if (format === 'age' && !ARMOR.test(body)) throw new ApiError('not-sealed')
  return { digest: createHash('sha256').update(body).digest('hex'), sizeBytes }
}
