import { decodeJson, encodeJson } from '@muster/protocol/encoding/json.ts'
import { type Static, Type } from 'typebox'
import { nameOf, parentOf } from '../apply/filesystem/entry.ts'
import { BackupError } from './backup-error.ts'

const Id = Type.Integer({ minimum: 0, maximum: 2 ** 32 - 1 })
const common = { path: Type.String({ maxLength: 4096 }), uid: Id, gid: Id, mtimeMs: Type.Number() }
const Mode = Type.Integer({ minimum: 0, maximum: 0o7777 })

/** One entry of a backed-up folder, with its path on the machine. */
export const ArchivedEntry = Type.Union([
  Type.Object({ type: Type.Literal('directory'), mode: Mode, ...common }),
  Type.Object({ type: Type.Literal('file'), mode: Mode, size: Type.Integer({ minimum: 0 }), ...common }),
  Type.Object({ type: Type.Literal('link'), target: Type.String({ minLength: 1, maxLength: 4096 }), ...common }),
])
export type ArchivedEntry = Static<typeof ArchivedEntry>

const Names = Type.Record(Type.String({ pattern: '^[0-9]+$' }), Type.String({ maxLength: 255 }))
const Index = Type.Object({
  folders: Type.Array(Type.String({ maxLength: 255 }), { maxItems: 8 }),
  /** Directories come before their contents. */
  entries: Type.Array(ArchivedEntry),
  /** User and group names by ID, because IDs may differ on the next machine. */
  users: Names,
  groups: Names,
  /** The first few paths that were left out, as text. Absent if the backup is complete. */
  skipped: Type.Optional(Type.String({ maxLength: 1000 })),
})

/** An archive of folders and their contents. */
export interface FolderArchive extends Static<typeof Index> {
  /** File contents, in the order of the entries. */
  readonly contents: readonly Uint8Array[]
}

const LENGTH_BYTES = 4

/** Encodes an archive as the index length, the index as JSON, and the concatenated file contents. */
export function encodeArchive({ contents, ...index }: FolderArchive): Uint8Array {
  const head = encodeJson(index)
  const length = new Uint8Array(LENGTH_BYTES)
  new DataView(length.buffer).setUint32(0, head.length)
  return Buffer.concat([length, head, ...contents])
}

/**
 * Decodes an archive, and verifies that every path is inside one of its folders and does not pass through a link.
 * @throws {BackupError} damaged
 */
export function decodeArchive(bytes: Uint8Array): FolderArchive {
  if (bytes.length < LENGTH_BYTES) throw damaged()
  const start = LENGTH_BYTES + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0)
  const index = decodeJson(Index, bytes.subarray(LENGTH_BYTES, start))
  if (index === undefined || !areInside(index)) throw damaged()
  let offset = start
  const contents = index.entries.flatMap((entry) => {
    if (entry.type !== 'file') return []
    const from = offset
    offset += entry.size
    return [bytes.subarray(from, offset)]
  })
  if (offset !== bytes.length) throw damaged()
  return { ...index, contents }
}

/**
 * Checks that each path is unique and that its parent is an earlier directory entry, so no path passes through a link.
 */
function areInside({ entries, folders }: Static<typeof Index>): boolean {
  const directories = new Set<string>()
  const seen = new Set<string>()
  return entries.every(({ path, type }) => {
    const name = nameOf(path)
    const isPlain = name !== '' && name !== '.' && name !== '..' && !path.includes('\0')
    const isKnown =
      type === 'directory' && folders.includes(path) ? path.startsWith('/') : directories.has(parentOf(path))
    if (seen.has(path) || !isPlain || !isKnown) return false
    seen.add(path)
    if (type === 'directory') directories.add(path)
    return true
  })
}

function damaged(): BackupError {
  return new BackupError('damaged', 'The backup is damaged')
}
