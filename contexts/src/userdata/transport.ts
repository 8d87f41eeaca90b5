import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import { MAX_CONTEXT_BYTES } from './document.ts'
import { isGzip, undoBase64 } from './packed-text.ts'
import { problem } from './problem.ts'
import { type ReadableText, readBytesAsText } from './readable-text.ts'
import { START } from './text.ts'

/** Most wrappings of one text that are undone. */
const MAX_LAYERS = 5

/** Files that people hand over by mistake, by their first bytes. */
const KNOWN_FILES: readonly (readonly [start: string, what: string])[] = [
  ['\u001f\u008b', 'a gzip file that is damaged or cut'],
  ['PK\u0003\u0004', 'a zip archive'],
  ['BZh', 'a bzip2 file'],
  ['\u00fd7zXZ', 'an xz file'],
  ['\u0028\u00b5\u002f\u00fd', 'a zstd file'],
  ['\u007fELF', 'a program'],
  ['%PDF', 'a PDF document'],
]

/**
 * Text of user-data bytes: gzip is undone where the magic number says so (CONTEXT-SPEC 1.2), and both it and base64 as
 * often as they were put around the text; then whatever coding the text has.
 *
 * A gzip bomb stops at the limit; nothing beyond it is decompressed.
 *
 * @throws {ContextError} too-large - more than `MAX_CONTEXT_BYTES` before or after decompression
 * @throws {ContextError} not-text - no text is in it; `details` has `line` and `offset` of the first byte that shows it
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
  // Packed once with gzip is how large contexts travel.
  if (layers === 0 || (layers === 1 && isGzip(bytes))) return found
  const message = 'The text was encoded once more than it should be, as base64 or with gzip; that is undone'
  const note = problem('encoded-again', START, message, 'Lines are counted in the text inside.')
  return { ...found, diagnostics: [note, ...found.diagnostics] }
}

/** Decompressed bytes, or undefined when it is no gzip. */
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
    // Not gzip, or damaged: the old readers go on with the bytes as they are, and so does the caller.
    return undefined
  }
  await reader.cancel()
  throw tooLarge()
}

function joinBytes(chunks: readonly Uint8Array[], size: number): Uint8Array {
  const joined = new Uint8Array(size)
  let offset = 0
  for (const chunk of chunks) {
    joined.set(chunk, offset)
    offset += chunk.byteLength
  }
  return joined
}

function tooLarge(): ContextError {
  return new ContextError('too-large', `The context is larger than ${MAX_CONTEXT_BYTES / 1024} KiB`, {
    hint: 'Put large files where the machine can fetch them, and let the context name them.',
  })
}

function notText(bytes: Uint8Array): ContextError {
  const start = String.fromCharCode(...bytes.subarray(0, 8))
  const what = KNOWN_FILES.find(([mark]) => start.startsWith(mark))?.[1] ?? 'something binary'
  const offset = Math.max(
    0,
    bytes.findIndex((byte) => byte < 0x09 || (byte > 0x0d && byte < 0x20) || byte === 0x7f),
  )
  const line = bytes.subarray(0, offset).reduce((count, byte) => (byte === 0x0a ? count + 1 : count), 1)
  return new ContextError('not-text', `The context is not text but ${what}; nothing of it is used`, {
    hint: 'A context is a plain text, packed with gzip at most.',
    details: { line, offset },
  })
}
