import { digestText } from '../context/digest.ts'

/** One part of multipart user-data. */
export interface UserDataPart {
  readonly contentType: string
  readonly fileName: string
  readonly text: string
}

/** Maximum line length that mail readers pass through unchanged (RFC 5322), excluding the line ending. */
const MAX_LINE = 998
const BASE64_WIDTH = 76

/** Renders a MIME message for cloud-init and `decodeContext`. Every part round-trips byte for byte. */
export function renderMultipart(parts: readonly UserDataPart[]): string {
  const boundary = chooseBoundary(parts)
  const rendered = parts.map((part) => `--${boundary}\n${renderPart(part)}\n`)
  return `Content-Type: multipart/mixed; boundary="${boundary}"\nMIME-Version: 1.0\n\n${rendered.join('')}--${boundary}--\n`
}

function renderPart({ contentType, fileName, text }: UserDataPart): string {
  const isPlain = /^[\t\n -~]*$/.test(text) && text.split('\n').every((line) => line.length <= MAX_LINE)
  const head = [
    `Content-Type: ${contentType}${isPlain ? '' : '; charset="utf-8"'}`,
    `Content-Disposition: attachment; filename="${fileName}"`,
    ...(isPlain ? [] : ['Content-Transfer-Encoding: base64']),
  ]
  return `${head.join('\n')}\n\n${isPlain ? text : wrappedBase64(text)}`
}

/** Base64 is the only encoding that reliably preserves carriage returns and non-ASCII characters. */
function wrappedBase64(text: string): string {
  const encoded = new TextEncoder().encode(text).toBase64()
  return (encoded.match(new RegExp(`.{1,${BASE64_WIDTH}}`, 'g')) ?? []).join('\n')
}

/** Derives the boundary from the content, so the output is deterministic. Rehashes if the content contains it. */
function chooseBoundary(parts: readonly UserDataPart[]): string {
  const all = parts.map(({ text }) => text).join('\n')
  for (let seed = digestText(all); ; seed = digestText(seed)) {
    const boundary = `muster-${seed.slice(0, 24)}`
    if (!all.includes(boundary)) return boundary
  }
}
