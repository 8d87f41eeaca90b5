import { TextError } from '@muster/protocol/encoding/text.ts'
import { problem } from '../diagnostics/problem.ts'
import type { Span } from '../text.ts'
import { decodeContextText, type ReadableText } from './transport.ts'

/** A character of several bytes in UTF-8, or else one byte outside ASCII, in a text that has a character for each byte. */
const NOT_ASCII =
  /[\xc2-\xdf][\x80-\xbf]|(?!\xe0[\x80-\x9f]|\xed[\xa0-\xbf])[\xe0-\xef][\x80-\xbf]{2}|(?!\xf0[\x80-\x8f]|\xf4[\x90-\xbf])[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g
/** With a larger share of control characters, a part is binary data. */
const MAX_CONTROL_SHARE = 0.05

/**
 * Decodes a part that a context carries as base64 or quoted-printable.
 *
 * Stored contexts are signed or sealed, so they cannot be migrated, and must keep the meaning that they had in 0.4.0 and
 * 0.5.0. Those accepted a part in an undeclared encoding, which therefore gets the diagnostic `not-utf8` but is still read.
 *
 * @param charset - the encoding that a MIME part declares
 * @returns undefined for binary data
 */
export function decodeEncodedPart(
  bytes: Uint8Array,
  source: string,
  span: Span,
  charset?: string,
): ReadableText | undefined {
  const declared = decodeContextText(bytes, source, charset)
  if (!(declared instanceof TextError)) return { text: declared, diagnostics: [] }
  const text = decodeAsReleased(bytes)
  if (text === undefined) return undefined
  const undeclared = problem('not-utf8', span, declared.message, 'Save that part as UTF-8, and encode it again.')
  return { text, diagnostics: [undeclared] }
}

/** UTF-16 if every other byte is zero, and otherwise UTF-8 whose invalid bytes are Windows-1252. */
function decodeAsReleased(bytes: Uint8Array): string | undefined {
  const head = bytes.subarray(0, 64)
  const hasZerosAt = (parity: number) =>
    head.length >= 4 && head.every((byte, at) => (at % 2 === parity) === (byte === 0))
  const wide = hasZerosAt(1) ? 'utf-16le' : hasZerosAt(0) ? 'utf-16be' : undefined
  const unpadded = bytes.subarray(0, bytes.findLastIndex((byte) => byte !== 0) + 1)
  const text = wide === undefined ? decodeMixed(unpadded) : new TextDecoder(wide).decode(bytes)
  const controls = text.match(/[^\P{Cc}\t\n\v\f\r]/gu)?.length ?? 0
  if (controls > text.length * MAX_CONTROL_SHARE) return undefined
  return text.replace(/^\ufeff/, '').replaceAll('\0', '')
}

function decodeMixed(bytes: Uint8Array): string {
  const [utf8, windows] = [new TextDecoder('utf-8', { ignoreBOM: true }), new TextDecoder('windows-1252')]
  const characters = Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')
  return characters.replaceAll(NOT_ASCII, ({ length }: string, at: number) =>
    (length > 1 ? utf8 : windows).decode(bytes.subarray(at, at + length)),
  )
}
