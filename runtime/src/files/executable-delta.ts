import { createHash, hash } from 'node:crypto'
import { createReadStream, type ReadStream } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { gunzipSync, gzipSync } from 'node:zlib'

/*
 * Each of Muster's executables is a pinned Node.js binary with a few changed ranges and an appended segment; see
 * packaging/src/inject.ts. Its delta is what remains without Node.js: a few percent of it.
 */

/** An npm package that has `bin/node`, as in the lockfile. */
export interface NodePin {
  readonly name: string
  readonly version: string
  /** `sha512-BASE64` of its tarball. */
  readonly integrity: string
}

/** Offsets in a file. The end is exclusive. */
export interface ByteRange {
  readonly start: number
  readonly end: number
}

/** What an executable takes from Node.js. Its appended segment starts with this, as a line of JSON. */
export interface NodeBase {
  /** Where it differs from Node.js, in ascending order. */
  readonly changes: readonly ByteRange[]
  readonly node: NodePin
  /** Offset of the appended segment. */
  readonly nodeBytes: number
}

/** An executable without its Node.js. */
export interface Delta extends NodeBase {
  /** Of the whole executable. */
  readonly sha256: string
  /** The changed ranges and everything after Node.js, gzipped. */
  readonly content: Buffer
}

/** Size of the first page, which has the ELF headers. */
export const HEADER_BYTES = 4096
const BASE_START = '{"changes":'
/** Ends the name of a file that holds an encoded delta. */
export const DELTA_SUFFIX = '.delta'

/** Reads a delta file, or computes an executable's delta. Undefined for an executable that is built differently. */
export async function readDelta(path: string): Promise<Delta | undefined> {
  const file = await readFile(path)
  if (path.endsWith(DELTA_SUFFIX)) return decodeDelta(file)
  const segment = file.subarray(lastSegmentOffset(file))
  if (segment.toString('latin1', 0, BASE_START.length) !== BASE_START) return undefined
  const base: NodeBase = JSON.parse(segment.toString('utf8', 0, segment.indexOf('\n')))
  const changed = base.changes.map(({ start, end }) => file.subarray(start, end))
  const content = gzipSync(Buffer.concat([...changed, segment]))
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
export function executableSize({ changes, nodeBytes, content }: Delta): number {
  return changes.reduce((size, { start, end }) => size - (end - start), nodeBytes + gunzipSync(content).length)
}

/** A part of an executable: a range of Node.js, or of the delta's unzipped content. Only the last has no end. */
type Piece =
  ({ readonly from: 'node' } & ByteRange) | { readonly from: 'own'; readonly start: number; readonly end?: number }

function* piecesOf({ changes, nodeBytes }: NodeBase): Generator<Piece> {
  let [inNode, inOwn] = [0, 0]
  for (const { start, end } of changes) {
    if (start > inNode) yield { from: 'node', start: inNode, end: start }
    yield { from: 'own', start: inOwn, end: inOwn + end - start }
    inNode = end
    inOwn += end - start
  }
  yield { from: 'node', start: inNode, end: nodeBytes }
  yield { from: 'own', start: inOwn }
}

/**
 * Yields the whole executable. The caller verifies it.
 *
 * @param base - the pinned Node.js binary, or any executable that was made from it
 */
export async function* applyDelta(delta: Delta, base: string): AsyncGenerator<Buffer> {
  const own = gunzipSync(delta.content)
  for (const { from, start, end } of piecesOf(delta)) {
    if (from === 'own') yield own.subarray(start, end)
    else yield* readExecutable(base, { start, end: end - 1 })
  }
}

/** {@link applyDelta} as a shell command. `own` is a file with the unzipped content; both paths are shell words. */
export function applyDeltaCommand(delta: NodeBase, base: string, own: string): string {
  const commands = piecesOf(delta).map(({ from, start, end }) => {
    const rest = `tail -c +${start + 1} ${from === 'own' ? own : base}`
    return end === undefined ? rest : `${rest} | head -c ${end - start}`
  })
  return `{ ${commands.toArray().join('\n')}; }`
}
