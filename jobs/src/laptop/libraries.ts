import { spawnSync } from 'node:child_process'
import { closeSync, openSync, readSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { followLinks, ifAccessible } from '@muster/runtime/workstation/inspect-file.ts'
import type { ProjectFiles } from './project-files.ts'

/*
 * A program that was built on this computer needs its shared libraries, such as libgfortran, and so a job gets them too.
 * The project may be a stranger's, so its programs are read and never run, and only libraries that the system has
 * installed for all users are sent.
 */

/** A shared library of this computer's system. */
export interface Library {
  /** The name by which programs load it, such as `libgsl.so.27`. */
  readonly name: string
  readonly real: string
  readonly bytes: number
}

/** Bounds on a listing. On a Windows drive, every file is executable. */
const MAX = { programs: 2000, libraries: 300, tableBytes: 2 ** 16, nameBytes: 256 } as const
/** The start of a 64-bit, little-endian ELF file. The constants and offsets below are those of elf(5). */
const ELF_MAGIC = '7f454c460201'
const [PT_LOAD, PT_DYNAMIC] = [1, 2]
const [DT_NEEDED, DT_STRTAB] = [1, 5]
const [HEADER_BYTES, SEGMENT_BYTES, ENTRY_BYTES] = [64, 56, 16]

/** Lists the system's libraries that the programs and extension modules among these files load, directly or not. */
export function findLibraries(uploads: readonly { folder: string; files: ProjectFiles }[]): readonly Library[] {
  const programs = uploads.values().flatMap(({ folder, files }) =>
    files.stats
      .entries()
      .filter(([path, { mode }]) => (mode & 0o111n) !== 0n || /\.so(\.|$)/.test(path))
      .map(([path]) => join(folder, path)),
  )
  const needed = new Set(programs.take(MAX.programs).flatMap((path) => readNeeded(path) ?? []))
  if (needed.size === 0) return []
  const installed = listInstalled()
  const own = new Set(uploads.values().flatMap(({ files }) => files.stamps.keys().map((path) => basename(path))))
  const libraries: Library[] = []
  for (const name of needed.values().take(MAX.libraries)) {
    // The system may also have a 32-bit library of that name.
    const real = own.has(name) ? undefined : installed.get(name)?.map(followLinks).find(readNeeded)
    const stats = real === undefined ? undefined : statSync(real)
    if (real === undefined || stats === undefined || (stats.mode & 0o004) === 0) continue
    libraries.push({ name, real, bytes: stats.size })
    for (const further of readNeeded(real) ?? []) needed.add(further)
  }
  return libraries
}

/** Returns the paths that the dynamic linker's cache has for each name. Empty on a system without one, such as macOS. */
function listInstalled(): ReadonlyMap<string, readonly string[]> {
  const { stdout } = spawnSync('/sbin/ldconfig', ['-p'], { encoding: 'utf8', env: {}, timeout: 20_000 })
  const paths = (stdout ?? '').match(/(?<= => )\/.*\/\w[\w.+-]*$/gm) ?? []
  return Map.groupBy(paths, (path) => basename(path))
}

/** Returns the names of the libraries that a file loads. Undefined if it is no dynamically linked 64-bit ELF file. */
export function readNeeded(path: string): readonly string[] | undefined {
  const file = ifAccessible(() => openSync(path, 'r'))
  if (file === undefined) return undefined
  try {
    return ifAccessible(() =>
      parseNeeded((offset, length) => {
        const bytes = Buffer.alloc(Math.min(length, MAX.tableBytes))
        const isInRange = Number.isSafeInteger(offset) && offset >= 0
        return bytes.subarray(0, isInRange ? readSync(file, bytes, { position: offset }) : 0)
      }),
    )
  } finally {
    closeSync(file)
  }
}

function parseNeeded(read: (offset: number, length: number) => Buffer): readonly string[] | undefined {
  const header = read(0, HEADER_BYTES)
  if (header.length < HEADER_BYTES || !header.toString('hex').startsWith(ELF_MAGIC)) return undefined
  const table = read(numberAt(header, 32), header.readUInt16LE(56) * SEGMENT_BYTES)
  const segments = split(table, SEGMENT_BYTES).map((bytes) => ({
    type: bytes.readUInt32LE(0),
    offset: numberAt(bytes, 8),
    address: numberAt(bytes, 16),
    size: numberAt(bytes, 32),
  }))
  const dynamic = segments.find(({ type }) => type === PT_DYNAMIC)
  if (dynamic === undefined) return undefined
  const entries = split(read(dynamic.offset, dynamic.size), ENTRY_BYTES)
  const valuesOf = (tag: number) => entries.filter((one) => numberAt(one, 0) === tag).map((one) => numberAt(one, 8))
  const [strings = -1] = valuesOf(DT_STRTAB)
  const holder = segments.find(
    ({ type, address, size }) => type === PT_LOAD && address <= strings && strings < address + size,
  )
  if (holder === undefined) return undefined
  const start = holder.offset + strings - holder.address
  return valuesOf(DT_NEEDED).map((at) =>
    read(start + at, MAX.nameBytes)
      .toString()
      .replace(/\0.*/s, ''),
  )
}

const numberAt = (bytes: Buffer, offset: number) => Number(bytes.readBigUInt64LE(offset))

function split(bytes: Buffer, size: number): readonly Buffer[] {
  return Array.from({ length: Math.floor(bytes.length / size) }, (_, at) => bytes.subarray(at * size, (at + 1) * size))
}
