import type { FileHandle } from 'node:fs/promises'
import type { OpenedFile } from '@muster/runtime/files/read-file.ts'

/** The body of a download. Whoever opened it closes the handle. */
export interface Content {
  readonly etag: string
  readonly handle: FileHandle
  /** Bytes in memory and ranges of the file, in order. */
  readonly parts: readonly (Uint8Array | { readonly offset: number; readonly length: number })[]
}

/** Bytes read and sent at a time. */
const CHUNK_BYTES = 64 * 1024

/** A file as it is. */
export function wholeFile({ handle, sizeBytes }: OpenedFile, etag: string): Content {
  return { etag, handle, parts: [{ offset: 0, length: sizeBytes }] }
}

/** Reads from `start` to `end`, inclusive. @throws if the file has become shorter */
export async function* readContent({ handle, parts }: Content, start: number, end: number): AsyncGenerator<Uint8Array> {
  let base = 0
  for (const part of parts) {
    const limit = Math.min(end + 1 - base, part.length)
    for (let at = Math.max(start - base, 0); at < limit; at += CHUNK_BYTES) {
      const length = Math.min(CHUNK_BYTES, limit - at)
      yield part instanceof Uint8Array ? part.subarray(at, at + length) : await readAt(handle, part.offset + at, length)
    }
    base += part.length
  }
}

async function readAt(handle: FileHandle, offset: number, length: number): Promise<Uint8Array> {
  const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafeSlow(length), 0, length, offset)
  if (bytesRead < length) throw new Error('the file was truncated during its download')
  return buffer
}
