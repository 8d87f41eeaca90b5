import { getBOMEncoding } from '@exodus/bytes/encoding-browser.js'
import { CodedError } from '../errors/coded-error.ts'

/** A file that is not text, or whose encoding would have to be guessed; exit code 65. `details.line` is the first bad line. */
export class TextError extends CodedError<'not-text'> {}

const SAVE_AS_UTF8 =
  'Save it as UTF-8. Excel calls that "CSV UTF-8", Notepad has it under "Save as", and PowerShell as "-Encoding utf8".'

/**
 * Turns a user's file into text with LF line ends. It is UTF-8, unless a byte order mark says UTF-16. No other encoding
 * can be told from the bytes, so none is tried. Messages never quote the content, which may be a secret.
 *
 * @param source - names the file in messages
 * @throws {TextError}
 */
export function decodeText(bytes: Uint8Array, source: string): string {
  return withLineFeeds(decodeVerbatim(bytes, source))
}

/**
 * Like {@link decodeText}, but keeps the line ends. The zeros with which fixed-size media are padded are dropped.
 *
 * @param declared - the encoding that the file's container states, as a MIME part does
 * @throws {TextError}
 */
export function decodeVerbatim(bytes: Uint8Array, source: string, declared = 'utf-8'): string {
  let text: string
  try {
    text = new TextDecoder(getBOMEncoding(bytes) ?? declared, { fatal: true }).decode(bytes)
  } catch {
    throw notText(bytes, source)
  }
  const end = text.indexOf('\0')
  if (end === -1) return text
  if (end === 0 || /[^\0]/.test(text.slice(end))) throw notText(bytes, source)
  return text.slice(0, end)
}

/**
 * Prepares any bytes for a search, such as that for credentials in the files that Muster only carries. Bytes that are not
 * text match nothing, so the result must never be stored or sent in place of the file.
 */
export function searchableText(bytes: Uint8Array): string {
  return withLineFeeds(new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8').decode(bytes))
}

function withLineFeeds(text: string): string {
  return text.replaceAll(/\r\n?/g, '\n')
}

function notText(bytes: Uint8Array, source: string): TextError {
  const text = searchableText(bytes)
  const hasZeros = /^\0|\0[^\0]/.test(text)
  const line = text.slice(0, Math.max(0, text.indexOf(hasZeros ? '\0' : '\ufffd'))).split('\n').length
  const problem = hasZeros
    ? `has NUL bytes in line ${line}: it is binary data, UTF-32, or UTF-16 without a byte order mark`
    : getBOMEncoding(bytes) === null
      ? `is not UTF-8: line ${line} has another encoding, such as Windows-1252 or Mac Roman`
      : `is damaged: line ${line} is not in the encoding that its byte order mark states`
  return new TextError('not-text', `${source} ${problem}`, { hint: SAVE_AS_UTF8, details: { line } })
}
