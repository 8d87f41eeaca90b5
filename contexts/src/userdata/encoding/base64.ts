/**
 * Decodes standard base64. ASCII whitespace is skipped, and padding is optional.
 *
 * @returns undefined if the input is not base64
 */
export function decodeBase64(text: string): Uint8Array | undefined {
  try {
    return Uint8Array.fromBase64(text.replace(/[ \t\r\n]+/g, '').replace(/={1,3}$/, ''))
  } catch {
    // The caller reports it with its location.
    return undefined
  }
}

/** Decodes base64 as mail programs do: invalid characters are skipped, and trailing bits are dropped. */
export function decodeBase64Leniently(text: string): Uint8Array {
  const [compact = ''] = text.replace(/[^A-Za-z0-9+/=]+/g, '').split('=', 1)
  return decodeBase64(compact.length % 4 === 1 ? compact.slice(0, -1) : compact) ?? new Uint8Array()
}

/**
 * Decodes standard base64 to UTF-8 text.
 *
 * @returns undefined if the input is not base64 or the result is not UTF-8
 */
export function decodeBase64Text(text: string): string | undefined {
  const bytes = decodeBase64(text)
  return bytes === undefined ? undefined : decodeUtf8(bytes)
}

/** Decodes UTF-8 strictly, keeping a byte order mark. @returns undefined if the bytes are not UTF-8 */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch {
    return undefined
  }
}

/** Minimum length of a text that is treated as base64. Shorter ones are probably plain words. */
const MIN_LENGTH = 12

/**
 * Decodes a text that is entirely base64, if the result is text or gzip data.
 *
 * @returns undefined if the text is probably not encoded
 */
export function undoBase64(text: string): Uint8Array | undefined {
  if (/[^A-Za-z0-9+/_\-=\s]/.test(text)) return undefined
  const compact = text.replace(/\s+/g, '').replaceAll('-', '+').replaceAll('_', '/')
  if (compact.length < MIN_LENGTH) return undefined
  const bytes = decodeBase64(compact)
  return bytes !== undefined && (isGzip(bytes) || isReadable(bytes)) ? bytes : undefined
}

/** Whether the bytes start with the gzip magic number. */
export function isGzip(bytes: Uint8Array): boolean {
  return bytes[0] === 0x1f && bytes[1] === 0x8b
}

/** Whether bytes look like text. Plain words decoded by mistake are full of control characters; 1% is allowed. */
function isReadable(bytes: Uint8Array): boolean {
  let strange = 0
  for (const byte of bytes) if ((byte < 0x20 && (byte < 0x09 || byte > 0x0d)) || byte === 0x7f) strange += 1
  let high = 0
  for (const byte of bytes) if (byte >= 0x80) high += 1
  return strange * 100 <= bytes.length && high * 4 <= bytes.length
}
