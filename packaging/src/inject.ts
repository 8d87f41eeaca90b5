import {
  type ByteRange,
  HEADER_BYTES,
  type NodeBase,
  type NodePin,
  programHeadersOf,
} from '@muster/runtime/files/executable-delta.ts'
import { BuildError } from './build-error.ts'

/** Precedes the digit in a Node binary that records whether it contains an application. */
const FUSE = 'NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2:'
/** Node looks for the application in an ELF note of this name. */
const NOTE_NAME = 'NODE_SEA_BLOB\0'
/** The largest page size of arm64. */
const PAGE_BYTES = 0x10000
const SEGMENT = { load: 1, interpreter: 3, note: 4, headers: 6 } as const
const READABLE = 4
/** Offsets of the 64-bit fields of a program header; see elf(5). */
const FIELD = { offset: 8, address: 16, physicalAddress: 24, fileBytes: 32, memoryBytes: 40, alignment: 48 } as const
/** Offsets in the ELF header. */
const HEADER = { sectionTable: 40, segmentCount: 56, sectionCount: 60, end: 64 } as const
const ENTRY_BYTES = 56

type Field = keyof typeof FIELD
const read = (entry: Buffer, field: Field) => Number(entry.readBigUInt64LE(FIELD[field]))
const add = (entry: Buffer, fields: readonly Field[], amount: number) => {
  for (const field of fields) entry.writeBigUInt64LE(BigInt(read(entry, field) + amount), FIELD[field])
}
const roundUp = (value: number, step: number) => Math.ceil(value / step) * step
const padded = (bytes: Uint8Array) => Buffer.concat([bytes], roundUp(bytes.length, 4))

/**
 * Turns a Linux Node binary into a single executable: it drops the symbols, and appends a segment with the blob. Unlike
 * strip and postject, this works on any system and moves none of Node's code, so the result has a small delta.
 *
 * @param binary - is modified
 * @param changed - where it already differs from the pinned one, beyond the first page
 * @returns the parts of the executable
 * @throws {BuildError} if the binary has an unexpected layout
 */
export function injectBlob(
  binary: Buffer,
  node: NodePin,
  changed: readonly ByteRange[],
  blob: Uint8Array,
): readonly Buffer[] {
  const entries = programHeadersOf(binary)
  const find = (type: number) => entries.findLast((entry) => entry.readUInt32LE() === type) ?? unexpectedLayout()
  const [last, interpreter, notes] = [find(SEGMENT.load), find(SEGMENT.interpreter), find(SEGMENT.note)]
  const nodeBytes = roundUp(read(last, 'offset') + read(last, 'fileBytes'), PAGE_BYTES)
  const address = roundUp(read(last, 'address') + read(last, 'memoryBytes'), PAGE_BYTES)
  const tableEnd = HEADER.end + entries.length * ENTRY_BYTES
  const interpreterEnd = tableEnd + read(interpreter, 'fileBytes')
  const fuseOffset = binary.indexOf(`${FUSE}0`) + FUSE.length
  const canGrow =
    read(interpreter, 'offset') === tableEnd &&
    read(notes, 'offset') === roundUp(interpreterEnd, 4) &&
    read(notes, 'fileBytes') >= ENTRY_BYTES
  if (!canGrow || fuseOffset < FUSE.length || nodeBytes > binary.length) unexpectedLayout()

  // The table grows by one entry. That pushes the interpreter's path over Node's own notes, which are optional.
  binary.copyWithin(tableEnd + ENTRY_BYTES, tableEnd, interpreterEnd)
  add(interpreter, ['offset', 'address', 'physicalAddress'], ENTRY_BYTES)
  add(find(SEGMENT.headers), ['fileBytes', 'memoryBytes'], ENTRY_BYTES)
  binary.writeUInt16LE(entries.length + 1, HEADER.segmentCount)

  const ranges = [{ start: 0, end: HEADER_BYTES }, { start: fuseOffset, end: fuseOffset + 1 }, ...changed]
  const changes = ranges.toSorted((left, right) => left.start - right.start)
  const base = padded(Buffer.from(`${JSON.stringify({ changes, node, nodeBytes } satisfies NodeBase)}\n`))
  const note = noteOf(blob)
  entryOf(SEGMENT.load, nodeBytes, address, base.length + note.length).copy(binary, tableEnd)
  entryOf(SEGMENT.note, nodeBytes + base.length, address + base.length, note.length).copy(notes)
  binary.write('1', fuseOffset)
  // The section table is cut off with the symbols.
  binary.writeBigUInt64LE(0n, HEADER.sectionTable)
  binary.fill(0, HEADER.sectionCount, HEADER.end)
  return [binary.subarray(0, nodeBytes), base, note]
}

function noteOf(blob: Uint8Array): Buffer {
  const header = Buffer.alloc(12)
  header.writeUInt32LE(NOTE_NAME.length, 0)
  header.writeUInt32LE(blob.length, 4)
  return Buffer.concat([header, padded(Buffer.from(NOTE_NAME)), padded(blob)])
}

function entryOf(type: number, offset: number, address: number, bytes: number): Buffer {
  const entry = Buffer.alloc(ENTRY_BYTES)
  entry.writeUInt32LE(type, 0)
  entry.writeUInt32LE(READABLE, 4)
  add(entry, ['offset'], offset)
  add(entry, ['address', 'physicalAddress'], address)
  add(entry, ['fileBytes', 'memoryBytes'], bytes)
  add(entry, ['alignment'], type === SEGMENT.load ? PAGE_BYTES : 4)
  return entry
}

function unexpectedLayout(): never {
  throw new BuildError('this Node binary has an unexpected layout', 'See packaging/src/inject.ts.')
}
