import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { PairingError } from '../errors/coded-error.ts'

const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
/** The unused bits of the last character, indexed by length modulo 4. A remainder of 1 is invalid. */
const UNUSED_BITS = [0, undefined, 0b1111, 0b11] as const
const BASE64URL = /^[A-Za-z0-9_-]*$/
/** Bytes per call of `String.fromCharCode`, below every engine's argument limit. */
const CHUNK = 0x8000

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
  let binary = ''
  for (let at = 0; at < bytes.length; at += CHUNK) {
    binary += String.fromCharCode(...bytes.subarray(at, at + CHUNK))
  }
  return btoa(binary).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

/**
 * Decodes unpadded base64url, accepting only the canonical encoding. Otherwise a relay could alter a message's text
 * without changing its bytes.
 *
 * @throws {PairingError} protocol - an invalid character, an impossible length, or nonzero trailing bits
 */
export function decodeBase64url(text: string): Uint8Array {
  const unused = UNUSED_BITS[text.length % 4]
  const last = ALPHABET.indexOf(text.at(-1) ?? 'A')
  if (!BASE64URL.test(text) || unused === undefined || (last & unused) !== 0) {
    throw new PairingError('protocol', 'A pairing message is not base64url text')
  }
  const binary = atob(text.replaceAll('-', '+').replaceAll('_', '/'))
  return Uint8Array.from(binary, (char) => char.charCodeAt(0))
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
