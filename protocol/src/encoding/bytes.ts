import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { PairingError } from '../errors/coded-error.ts'

/** Prefixes bytes with their length as LEB128 (`prepend_len` of draft-irtf-cfrg-cpace). */
export function prependLength(bytes: Uint8Array): Uint8Array {
  const prefix: number[] = []
  let rest = bytes.length
  do {
    const low = rest & 0x7f
    rest >>>= 7
    prefix.push(rest > 0 ? low | 0x80 : low)
  } while (rest > 0)
  return concatBytes(Uint8Array.from(prefix), bytes)
}

/** Concatenation of length-prefixed parts (`lv_cat` of the draft): no two lists of parts give the same bytes. */
export function lvCat(...parts: readonly (Uint8Array | string)[]): Uint8Array {
  return concatBytes(...parts.map((part) => prependLength(typeof part === 'string' ? utf8ToBytes(part) : part)))
}

/** Base64url without padding (RFC 4648 section 5). */
export function encodeBase64url(bytes: Uint8Array): string {
  return bytes.toBase64({ alphabet: 'base64url', omitPadding: true })
}

/**
 * Decodes unpadded base64url, accepting only the canonical encoding. Otherwise a relay could alter a message's text
 * without changing its bytes.
 *
 * @throws {PairingError} protocol - an invalid character, an impossible length, or nonzero trailing bits
 */
export function decodeBase64url(text: string): Uint8Array {
  try {
    const bytes = Uint8Array.fromBase64(text, { alphabet: 'base64url' })
    if (encodeBase64url(bytes) === text) return bytes
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
  }
  throw new PairingError('protocol', 'A pairing message is not base64url text')
}

/** Concatenates chunks whose lengths add up to `size`. */
export function joinBytes(chunks: readonly Uint8Array[], size: number): Uint8Array {
  const joined = new Uint8Array(size)
  let offset = 0
  for (const chunk of chunks) {
    joined.set(chunk, offset)
    offset += chunk.byteLength
  }
  return joined
}
