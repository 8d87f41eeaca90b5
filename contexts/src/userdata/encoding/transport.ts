import { joinBytes } from '@muster/protocol/encoding/bytes.ts'
import { decodeVerbatim, searchableText, TextError } from '@muster/protocol/encoding/text.ts'
import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import type { Diagnostic } from '../diagnostics/diagnostic.ts'
import { problem } from '../diagnostics/problem.ts'
import { MAX_CONTEXT_BYTES } from '../document.ts'
import { START } from '../text.ts'
import { isGzip, undoBase64 } from './base64.ts'

/** A context's text, with notes on the layers that were removed. */
export interface ReadableText {
  readonly text: string
  readonly diagnostics: readonly Diagnostic[]
}

/** Maximum number of gzip or base64 layers to decode. */
const MAX_LAYERS = 5

/** Magic numbers of file types that are commonly passed by mistake. */
const KNOWN_FILES: readonly (readonly [start: string, what: string])[] = [
  ['\u001f\u008b', 'a damaged or truncated gzip file'],
  ['PK\u0003\u0004', 'a zip archive'],
  ['BZh', 'a bzip2 file'],
  ['\u00fd7zXZ', 'an xz file'],
  ['\u0028\u00b5\u002f\u00fd', 'a zstd file'],
  ['\u007fELF', 'an executable'],
  ['%PDF', 'a PDF document'],
]

/**
 * Decodes user-data bytes to text: removes all gzip and base64 layers, then decodes the characters.
 *
 * Decompression stops at the size limit, so a gzip bomb is harmless.
 *
 * @throws {ContextError} too-large - more than `MAX_CONTEXT_BYTES` before or after decompression
 * @throws {ContextError} not-text - binary data or an unknown encoding; `details` has the `line` of the first bad byte
 */
export async function readTransport(bytes: Uint8Array): Promise<ReadableText> {
  if (bytes.length > MAX_CONTEXT_BYTES) throw tooLarge()
  let content = bytes
  let layers = 0
  for (; layers < MAX_LAYERS; layers += 1) {
    const inner = isGzip(content) ? await inflate(content) : undoBase64(searchableText(content))
    if (inner === undefined) break
    content = inner
  }
  refuseKnownFile(content)
  const text = decodeContextText(content, 'The context')
  if (text instanceof TextError) throw new ContextError('not-text', text.message, text)
  // A single gzip layer is normal for large contexts.
  if (layers === 0 || (layers === 1 && isGzip(bytes))) return { text, diagnostics: [] }
  const message = 'The text had an extra layer of base64 or gzip encoding and was decoded'
  const note = problem('encoded-again', START, message, 'Line numbers refer to the decoded text.')
  return { text, diagnostics: [note] }
}

/**
 * Decodes a context or a part of one. CRLF stays, because the parser accepts it and signed digests cover it. CR ends a
 * line only in a text without LF, because a script may contain one on purpose.
 *
 * @param charset - the encoding that a MIME part declares
 */
export function decodeContextText(bytes: Uint8Array, source: string, charset?: string): string | TextError {
  try {
    const text = decodeVerbatim(bytes, source, charset)
    return text.trimEnd().includes('\n') ? text : text.replaceAll(/\r(?!\n)/g, '\n')
  } catch (error) {
    if (error instanceof TextError) return error
    throw error
  }
}

/** Decompresses gzip data. Returns undefined if it is invalid. */
async function inflate(bytes: Uint8Array): Promise<Uint8Array | undefined> {
  const source = new Blob([new Uint8Array(bytes)]).stream()
  const reader = source.pipeThrough(new DecompressionStream('gzip')).getReader()
  const chunks: Uint8Array[] = []
  let size = 0
  try {
    for (;;) {
      const { done, value } = await reader.read()
      if (done) return joinBytes(chunks, size)
      size += value.byteLength
      if (size > MAX_CONTEXT_BYTES) break
      chunks.push(value)
    }
  } catch {
    return undefined
  }
  await reader.cancel()
  throw tooLarge()
}

function tooLarge(): ContextError {
  return new ContextError('too-large', `The context is larger than ${MAX_CONTEXT_BYTES / 1024} KiB`, {
    hint: 'Host large files elsewhere and download them from the context.',
  })
}

function refuseKnownFile(bytes: Uint8Array): void {
  const start = String.fromCharCode(...bytes.subarray(0, 8))
  const what = KNOWN_FILES.find(([marker]) => start.startsWith(marker))?.[1]
  if (what === undefined) return
  throw new ContextError('not-text', `The context is ${what}, not text; nothing in it is used`, {
    hint: 'A context must be plain text, optionally compressed with gzip.',
  })
}
