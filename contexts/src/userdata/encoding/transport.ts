import { joinBytes } from '@muster/protocol/encoding/bytes.ts'
import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import { problem } from '../diagnostics/problem.ts'
import { MAX_CONTEXT_BYTES } from '../document.ts'
import { START } from '../text.ts'
import { isGzip, undoBase64 } from './base64.ts'
import { type ReadableText, readBytesAsText } from './readable-text.ts'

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
 * Decodes user-data bytes to text: removes all gzip and base64 layers, then detects the character encoding.
 *
 * Decompression stops at the size limit, so a gzip bomb is harmless.
 *
 * @throws {ContextError} too-large - more than `MAX_CONTEXT_BYTES` before or after decompression
 * @throws {ContextError} not-text - binary data; `details` has the `line` and `offset` of the first non-text byte
 */
export async function readTransport(bytes: Uint8Array): Promise<ReadableText> {
  if (bytes.length > MAX_CONTEXT_BYTES) throw tooLarge()
  let content = bytes
  let layers = 0
  for (; layers < MAX_LAYERS; layers += 1) {
    const inner = isGzip(content) ? await inflate(content) : undoBase64(new TextDecoder().decode(content))
    if (inner === undefined) break
    content = inner
  }
  const found = readBytesAsText(content)
  if (found === undefined || isGzip(content)) throw notText(content)
  // A single gzip layer is normal for large contexts.
  if (layers === 0 || (layers === 1 && isGzip(bytes))) return found
  const message = 'The text had an extra layer of base64 or gzip encoding and was decoded'
  const note = problem('encoded-again', START, message, 'Line numbers refer to the decoded text.')
  return { ...found, diagnostics: [note, ...found.diagnostics] }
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
    // Not gzip, or damaged. Like the legacy readers, the caller continues with the raw bytes.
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

function notText(bytes: Uint8Array): ContextError {
  const start = String.fromCharCode(...bytes.subarray(0, 8))
  const what = KNOWN_FILES.find(([marker]) => start.startsWith(marker))?.[1] ?? 'binary data'
  const offset = Math.max(
    0,
    bytes.findIndex((byte) => byte < 0x09 || (byte > 0x0d && byte < 0x20) || byte === 0x7f),
  )
  const line = bytes.subarray(0, offset).reduce((count, byte) => (byte === 0x0a ? count + 1 : count), 1)
  return new ContextError('not-text', `The context is ${what}, not text; nothing in it is used`, {
    hint: 'A context must be plain text, optionally compressed with gzip.',
    details: { line, offset },
  })
}
