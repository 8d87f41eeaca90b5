import { decode, encode, rfc8949EncodeOptions } from 'cborg'
import { MeshError } from '../mesh-error.ts'

/** Encodes a value in the canonical form of RFC 8949, 4.2.1: equal values give equal bytes. */
export function encodeCanonical(value: unknown): Uint8Array {
  return encode(value, rfc8949EncodeOptions)
}

/**
 * Decodes one value, after a check of its size. Maps become `Map`, so that no key can reach a prototype. Only the
 * canonical form is accepted: no indefinite lengths, duplicate or unsorted keys, tags, long forms of short numbers,
 * invalid UTF-8, or trailing bytes.
 *
 * @throws {MeshError} too-large - more than `maxBytes`
 * @throws {MeshError} malformed - not canonical CBOR
 */
export function decodeCanonical(bytes: Uint8Array, maxBytes: number): unknown {
  if (bytes.length > maxBytes) {
    throw new MeshError('too-large', `A message of ${bytes.length} bytes exceeds the limit of ${maxBytes}`)
  }
  const value = decodeStrictly(bytes)
  if (!isEncodingOf(value, bytes)) {
    throw new MeshError('malformed', 'The message is not canonical CBOR')
  }
  return value
}

/** Whether both have the same bytes. Not in constant time, so not for secrets. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && compareBytes(a, b) === 0
}

/** Compares byte by byte for `Array.sort`; a prefix comes first. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length)
  for (let index = 0; index < shared; index++) {
    const difference = (a[index] ?? 0) - (b[index] ?? 0)
    if (difference !== 0) return difference
  }
  return a.length - b.length
}

function isEncodingOf(value: unknown, bytes: Uint8Array): boolean {
  try {
    return equalBytes(encodeCanonical(value), bytes)
  } catch {
    // The library decodes maps whose keys are arrays or maps, but cannot sort such keys.
    return false
  }
}

function decodeStrictly(bytes: Uint8Array): unknown {
  try {
    return decode(bytes, {
      strict: true,
      useMaps: true,
      rejectDuplicateMapKeys: true,
      allowIndefinite: false,
      allowUndefined: false,
      allowInfinity: false,
      allowNaN: false,
      allowBigInt: false,
    })
  } catch (cause) {
    // Nesting that exhausts the stack also ends here, as the library recurses.
    throw new MeshError('malformed', 'The message is not valid CBOR', { cause })
  }
}
