import { type ByteRange, programHeadersOf } from '@muster/runtime/files/executable-delta.ts'
import type { Architecture } from './architecture.ts'
import { BuildError } from './build-error.ts'

/*
 * Node.js links libatomic, which many cloud images lack, and an agent has to start before anything can be installed.
 * It imports one function, which V8 calls to swap the 8-byte head of a free list. Both processors have an instruction
 * for that, so the executables define the function themselves. See elf(5) for the tables.
 */

const LIBRARY = 'libatomic.so.1'
const FUNCTION = '__atomic_compare_exchange'

/**
 * `bool __atomic_compare_exchange(size_t size, void *target, void *expected, void *desired, int, int)`, sequentially
 * consistent. It traps unless `size` is 8. A wider atomic would need libatomic for its loads too, which fails the build.
 */
const MACHINE_CODE: Readonly<Record<Architecture, readonly string[]>> = {
  x64: [
    '4883ff08', // cmp $8, %rdi
    '7512', // jne trap
    '488b02', // mov (%rdx), %rax
    '488b09', // mov (%rcx), %rcx
    'f0480fb10e', // lock cmpxchg %rcx, (%rsi)
    '488902', // mov %rax, (%rdx)
    '0f94c0', // sete %al
    'c3', // ret
    '0f0b', // trap: ud2
  ],
  arm64: [
    '1f2000f1', // cmp x0, #8
    '61010054', // b.ne trap
    '440040f9', // ldr x4, [x2]
    '630040f9', // ldr x3, [x3]
    '25fc5fc8', // retry: ldaxr x5, [x1]
    'bf0004eb', // cmp x5, x4
    '61000054', // b.ne done
    '23fc06c8', // stlxr w6, x3, [x1]
    '86ffff35', // cbnz w6, retry
    '450000f9', // done: str x5, [x2]
    'e0179f1a', // cset w0, eq
    'c0035fd6', // ret
    '000020d4', // trap: brk #0
  ],
}

const SECTION = { dynamic: 6, symbols: 11, neededVersions: 0x6ffffffe, symbolVersions: 0x6fffffff } as const
const TAG = { needed: 1n, neededVersions: 0x6ffffffen, neededVersionCount: 0x6fffffffn } as const
const [SECTION_BYTES, SYMBOL_BYTES, TAG_BYTES] = [64, 24, 16]
const [LOAD, EXECUTABLE] = [1, 1]
/** A local, hidden function. The loader binds it without a lookup. */
const OWN_FUNCTION = { info: 2, other: 2 } as const

/**
 * Makes a Linux Node binary independent of libatomic. None of its code moves.
 *
 * @param binary - is modified
 * @returns what has changed outside of the program headers
 * @throws {BuildError} if it imports more from libatomic, or has an unexpected layout
 */
export function unlinkLibatomic(binary: Buffer, architecture: Architecture): readonly ByteRange[] {
  const table = (type: number) => findSection(binary, type)
  const [dynamic, symbols] = [table(SECTION.dynamic), table(SECTION.symbols)]
  const [neededVersions, symbolVersions] = [table(SECTION.neededVersions), table(SECTION.symbolVersions)]
  const nameAt = (offset: number) => {
    const start = symbols.strings + offset
    return binary.toString('latin1', start, binary.indexOf(0, start))
  }

  const versions = dropNeededVersions(neededVersions.bytes, dynamic.bytes, nameAt)
  dropNeededLibrary(dynamic.bytes, nameAt)
  const imports = entriesOf(symbols.bytes, SYMBOL_BYTES)
    .map((symbol, index) => ({ symbol, version: symbolVersions.bytes.subarray(2 * index, 2 * index + 2) }))
    .filter(({ version }) => versions.includes(version.readUInt16LE()))
  const names = imports.map(({ symbol }) => nameAt(symbol.readUInt32LE()))
  const [imported] = imports
  if (imported === undefined || names.join() !== FUNCTION) unexpected(`imports ${names.join(', ')} from ${LIBRARY}`)

  const { code, address } = appendCode(binary, Uint8Array.fromHex(MACHINE_CODE[architecture].join('')))
  const { symbol, version } = imported
  symbol.writeUInt8(OWN_FUNCTION.info, 4)
  symbol.writeUInt8(OWN_FUNCTION.other, 5)
  // The loader only needs to see that it is in some section.
  symbol.writeUInt16LE(1, 6)
  symbol.writeBigUInt64LE(address, 8)
  version.writeUInt16LE(0)

  return [symbol, version, neededVersions.bytes, code, dynamic.bytes].map(({ byteOffset, length }) => ({
    start: byteOffset - binary.byteOffset,
    end: byteOffset - binary.byteOffset + length,
  }))
}

/** Returns a view of a section, and the offset of the strings that it refers to. */
function findSection(binary: Buffer, type: number): { readonly bytes: Buffer; readonly strings: number } {
  const table = Number(binary.readBigUInt64LE(40))
  const headers = entriesOf(binary.subarray(table, table + binary.readUInt16LE(60) * SECTION_BYTES), SECTION_BYTES)
  const header = headers.find((entry) => entry.readUInt32LE(4) === type) ?? unexpected(`has no section ${type}`)
  const start = Number(header.readBigUInt64LE(24))
  return {
    bytes: binary.subarray(start, start + Number(header.readBigUInt64LE(32))),
    strings: Number(headers[header.readUInt32LE(40)]?.readBigUInt64LE(24)),
  }
}

/** Unlinks the library from the list of needed versions. @returns the numbers by which symbols refer to its versions */
function dropNeededVersions(list: Buffer, dynamic: Buffer, nameAt: (offset: number) => string): readonly number[] {
  const files = followLinks(list, 12)
  const index = files.findIndex((file) => nameAt(file.readUInt32LE(4)) === LIBRARY)
  const [previous, file] = [files[index - 1], files[index] ?? unexpected(`does not need ${LIBRARY}`)]
  const distance = file.readUInt32LE(12)
  if (previous === undefined) addToTag(dynamic, TAG.neededVersions, distance)
  else previous.writeUInt32LE(distance === 0 ? 0 : previous.readUInt32LE(12) + distance, 12)
  addToTag(dynamic, TAG.neededVersionCount, -1)
  return followLinks(file.subarray(file.readUInt32LE(8)), 12).map((version) => version.readUInt16LE(6))
}

function dropNeededLibrary(dynamic: Buffer, nameAt: (offset: number) => string): void {
  const index = entriesOf(dynamic, TAG_BYTES).findIndex(
    (entry) => entry.readBigUInt64LE() === TAG.needed && nameAt(entry.readUInt32LE(8)) === LIBRARY,
  )
  if (index < 0) unexpected(`does not need ${LIBRARY}`)
  dynamic.copyWithin(index * TAG_BYTES, (index + 1) * TAG_BYTES)
}

function addToTag(dynamic: Buffer, tag: bigint, amount: number): void {
  const entry = entriesOf(dynamic, TAG_BYTES).find((candidate) => candidate.readBigUInt64LE() === tag)
  if (entry === undefined) unexpected(`has no tag ${tag}`)
  entry.writeBigUInt64LE(entry.readBigUInt64LE(8) + BigInt(amount), 8)
}

/** Extends the executable segment into the padding after it. @returns a view of the new code, and its address */
function appendCode(binary: Buffer, instructions: Uint8Array): { readonly code: Buffer; readonly address: bigint } {
  const segments = programHeadersOf(binary).filter((entry) => entry.readUInt32LE() === LOAD)
  const index = segments.findIndex((entry) => (entry.readUInt32LE(4) & EXECUTABLE) !== 0)
  const [segment, next] = [segments[index], segments[index + 1]]
  if (segment === undefined || next === undefined) unexpected('has no segment after its code')
  const used = Math.ceil(Number(segment.readBigUInt64LE(32)) / 16) * 16
  const start = Number(segment.readBigUInt64LE(8)) + used
  const address = segment.readBigUInt64LE(16) + BigInt(used)
  const fits =
    start + instructions.length <= next.readBigUInt64LE(8) &&
    address + BigInt(instructions.length) <=
      next.readBigUInt64LE(16) - (next.readBigUInt64LE(16) % next.readBigUInt64LE(48))
  if (!fits) unexpected('has no room after its code')
  binary.set(instructions, start)
  for (const field of [32, 40]) segment.writeBigUInt64LE(BigInt(used + instructions.length), field)
  return { code: binary.subarray(start, start + instructions.length), address }
}

function entriesOf(table: Buffer, size: number): readonly Buffer[] {
  return Array.from({ length: table.length / size }, (_, index) => table.subarray(index * size, (index + 1) * size))
}

/** Returns the entries of a list in which each has the distance to the next at `field`, or else 0. */
function followLinks(first: Buffer, field: number): readonly Buffer[] {
  const distance = first.readUInt32LE(field)
  return distance === 0 ? [first] : [first, ...followLinks(first.subarray(distance), field)]
}

function unexpected(what: string): never {
  throw new BuildError(`this Node binary ${what}`, 'See packaging/src/libatomic.ts.')
}
