import { createHash } from 'node:crypto'
import type { BigIntStats } from 'node:fs'

/* git would run the repository's hooks to write an index, so this module does. See gitformat-index(5). */

/** A staged file. */
export interface IndexEntry {
  readonly mode: number
  readonly id: string
  /** Relative to git's top. */
  readonly path: string
  /** As git has them in memory: the index's flags, and above them its extended flags. */
  readonly flags: number
  /** The file's size and ctime in nanoseconds when it was staged, if they can show that it is unchanged. */
  readonly size?: bigint
  readonly changedAt?: bigint
}

/** What git may know about the job's copy of a file. */
export interface FileInJob {
  /** Undefined unless it is as it was staged. */
  readonly stats: BigIntStats | undefined
  /** Whether git must take it for unchanged without looking. */
  readonly isAssumed: boolean
}

const ASSUME_UNCHANGED = 0x8000
const EXTENDED = 0x4000
const STAGE = 0x3000
/** Those of `git add --intent-to-add` and of a sparse checkout. */
const EXTENDED_FLAGS = 0x6000
const LISTED_ENTRY =
  /(\d{6}) (\w{40}) \d\t([^\0]+)\0 {2}ctime: (\d+):(\d+)\n[^\0]*? {2}size: (\d+)\tflags: ([\da-f]+)\n/g

/** Parses the output of `git ls-files -z --stage --debug`. @param writtenAt - the index's mtime in nanoseconds */
export function parseIndexListing(text: string, writtenAt: bigint): readonly IndexEntry[] {
  return Array.from(text.matchAll(LISTED_ENTRY), ([, mode = '', id = '', path = '', ...numbers]) => {
    const [seconds = '', nanoseconds = '', size = '', flags = ''] = numbers
    const changedAt = BigInt(seconds) * 10n ** 9n + BigInt(nanoseconds)
    const entry = { mode: Number.parseInt(mode, 8), id, path, flags: Number.parseInt(flags, 16), size: BigInt(size) }
    // A file may have changed again within the clock tick in which it was staged.
    return changedAt < writtenAt ? { ...entry, changedAt } : entry
  })
}

/** Writes an index. With the times and sizes of the unchanged files, git needs none of their objects. */
export function formatIndex(entries: readonly IndexEntry[], inJob: (entry: IndexEntry) => FileInJob): Buffer {
  const extendedFlagsOf = ({ flags }: IndexEntry) => (flags >>> 16) & EXTENDED_FLAGS
  const formatted = entries.map((entry) => {
    const { stats, isAssumed } = inJob(entry)
    const [name, extended] = [Buffer.from(entry.path), extendedFlagsOf(entry)]
    const nameAt = extended === 0 ? 62 : 64
    const bytes = Buffer.alloc((nameAt + name.length + 8) & ~7)
    bytes.writeUInt32BE(Number(BigInt.asUintN(32, (stats?.mtimeNs ?? 0n) / 10n ** 9n)), 8)
    bytes.writeUInt32BE(entry.mode, 24)
    bytes.writeUInt32BE(Number(BigInt.asUintN(32, stats?.size ?? 0n)), 36)
    bytes.write(entry.id, 40, 'hex')
    const flags = (entry.flags & (ASSUME_UNCHANGED | STAGE)) | (isAssumed ? ASSUME_UNCHANGED : 0)
    bytes.writeUInt16BE(flags | (extended && EXTENDED) | Math.min(name.length, 0xfff), 60)
    bytes.writeUInt16BE(extended, 62)
    name.copy(bytes, nameAt)
    return bytes
  })
  const header = Buffer.alloc(12)
  header.write('DIRC')
  header.writeUInt32BE(entries.some(extendedFlagsOf) ? 3 : 2, 4)
  header.writeUInt32BE(entries.length, 8)
  const content = Buffer.concat([header, ...formatted])
  return Buffer.concat([content, createHash('sha1').update(content).digest()])
}
