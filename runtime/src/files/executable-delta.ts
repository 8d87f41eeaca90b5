import { createHash, hash } from 'node:crypto'
import { createReadStream, type ReadStream } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { gunzipSync, gzipSync } from 'node:zlib'

/*
 * Each of Muster's executables is a pinned Node.js binary with another first page, one changed byte (the fuse) and an
 * appended segment; see packaging/src/inject.ts. Its delta is what remains without Node.js: a few percent of it.
 */

/** An npm package that has `bin/node`, as in the lockfile. */
export interface NodePin {
  readonly name: string
  readonly version: string
  /** `sha512-BASE64` of its tarball. */
  readonly integrity: string
}

/** What an executable takes from Node.js. Its appended segment starts with this, as a line of JSON. */
export interface NodeBase {
  readonly node: NodePin
  /** Offset of the appended segment. */
  readonly nodeBytes: number
  /** Offset of the digit that is 1 if the binary has an embedded program. */
  readonly fuseOffset: number
}

/** An executable without its Node.js. */
export interface Delta extends NodeBase {
  /** Of the whole executable. */
  readonly sha256: string
  /** The first page and everything after Node.js, gzipped. */
  readonly content: Buffer
}

/** Size of the first page, which has the ELF headers. */
export const HEADER_BYTES = 4096
/** Ends the name of a file that holds an encoded delta. */
export const DELTA_SUFFIX = '.delta'

/** Reads a delta file, or computes an executable's delta. Undefined for an executable that Muster has not built. */
export async function readDelta(path: string): Promise<Delta | undefined> {
  const file = await readFile(path)
  if (path.endsWith(DELTA_SUFFIX)) return decodeDelta(file)
  const segment = file.subarray(lastSegmentOffset(file))
  if (segment.toString('latin1', 0, 8) !== '{"node":') return undefined
  const base: NodeBase = JSON.parse(segment.toString('utf8', 0, segment.indexOf('\n')))
  const content = gzipSync(Buffer.concat([file.subarray(0, HEADER_BYTES), segment]))
  return { ...base, sha256: hash('sha256', file), content }
}

function lastSegmentOffset(file: Buffer): number {
  if (file.length < HEADER_BYTES || file.toString('latin1', 0, 4) !== '\x7fELF') return 0
  return Number(programHeadersOf(file).at(-1)?.readBigUInt64LE(8) ?? 0)
}

/** The entries of a 64-bit ELF file's program header table, as views of `file`; see elf(5). */
export function programHeadersOf(file: Buffer): readonly Buffer[] {
  const [start, size, length] = [Number(file.readBigUInt64LE(32)), file.readUInt16LE(54), file.readUInt16LE(56)]
  return Array.from({ length }, (_, index) => file.subarray(start + index * size, start + (index + 1) * size))
}

/** The bytes of a delta file: a line of JSON, and the content. */
export function encodeDelta({ content, ...fields }: Delta): Buffer {
  return Buffer.concat([Buffer.from(`${JSON.stringify(fields)}\n`), content])
}

/** The reverse of {@link encodeDelta}, for files that came with this program. */
export function decodeDelta(file: Buffer): Delta {
  const end = file.indexOf('\n')
  return { ...JSON.parse(file.toString('utf8', 0, end)), content: file.subarray(end + 1) }
}

/** Reads in large chunks, because the default size makes a file of 100 MB take several times as long. `end` is inclusive. */
export function readExecutable(
  path: string,
  range: { readonly start?: number; readonly end?: number } = {},
): ReadStream {
  return createReadStream(path, { ...range, highWaterMark: 1024 * 1024 })
}

/** The SHA-256 of an executable, given its path or that of its delta file. */
export async function executableDigest(path: string): Promise<string> {
  if (path.endsWith(DELTA_SUFFIX)) return decodeDelta(await readFile(path)).sha256
  const digest = createHash('sha256')
  for await (const chunk of readExecutable(path)) digest.update(chunk)
  return digest.digest('hex')
}

/** The size of the whole executable, in bytes. */
export function executableSize({ nodeBytes, content }: Delta): number {
  return nodeBytes + gunzipSync(content).length - HEADER_BYTES
}

/**
 * Yields the whole executable. The caller verifies it.
 *
 * @param base - the pinned Node.js binary, or any executable that was made from it
 */
export async function* applyDelta({ content, fuseOffset, nodeBytes }: Delta, base: string): AsyncGenerator<Buffer> {
  const own = gunzipSync(content)
  yield own.subarray(0, HEADER_BYTES)
  yield* readExecutable(base, { start: HEADER_BYTES, end: fuseOffset - 1 })
  yield Buffer.from('1')
  yield* readExecutable(base, { start: fuseOffset + 1, end: nodeBytes - 1 })
  yield own.subarray(HEADER_BYTES)
}

/** {@link applyDelta} as a shell command. `own` is a file with the unzipped content; both paths are shell words. */
export function applyDeltaCommand({ fuseOffset, nodeBytes }: NodeBase, base: string, own: string): string {
  const range = (start: number, end: number) => `tail -c +${start + 1} ${base} | head -c ${end - start}`
  return `{ head -c ${HEADER_BYTES} ${own}
${range(HEADER_BYTES, fuseOffset)}
printf 1
${range(fuseOffset + 1, nodeBytes)}
tail -c +${HEADER_BYTES + 1} ${own}; }`
}
