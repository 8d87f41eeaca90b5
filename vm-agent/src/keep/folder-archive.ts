import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { type Static, Type } from 'typebox'
import { nameOf, parentOf } from '../apply/entry.ts'
import { KeepError } from './keep-error.ts'

const Id = Type.Integer({ minimum: 0, maximum: 2 ** 32 - 1 })
const common = { path: Type.String({ maxLength: 4096 }), uid: Id, gid: Id, mtimeMs: Type.Number() }
const Mode = Type.Integer({ minimum: 0, maximum: 0o7777 })

/** One entry of a kept folder, by its path on the machine. */
export const ArchivedEntry = Type.Union([
  Type.Object({ type: Type.Literal('directory'), mode: Mode, ...common }),
  Type.Object({ type: Type.Literal('file'), mode: Mode, size: Type.Integer({ minimum: 0 }), ...common }),
  Type.Object({ type: Type.Literal('link'), target: Type.String({ minLength: 1, maxLength: 4096 }), ...common }),
])
export type ArchivedEntry = Static<typeof ArchivedEntry>

const Names = Type.Record(Type.String({ pattern: '^[0-9]+$' }), Type.String({ maxLength: 255 }))
const Index = Type.Object({
  folders: Type.Array(Type.String({ maxLength: 255 }), { maxItems: 8 }),
  /** Directories before what is in them. */
  entries: Type.Array(ArchivedEntry),
  /** Names of the owners by their ids, which may differ on the next machine. */
  users: Names,
  groups: Names,
})

/** Folders with all that is in them. */
export interface FolderArchive extends Static<typeof Index> {
  /** Of the files, in the order of the entries. */
  readonly contents: readonly Uint8Array[]
}

const LENGTH_BYTES = 4

/** The length of the index, the index as JSON, and the contents one after the other. */
export function encodeArchive({ contents, ...index }: FolderArchive): Uint8Array {
  const head = new TextEncoder().encode(JSON.stringify(index))
  const length = new Uint8Array(LENGTH_BYTES)
  new DataView(length.buffer).setUint32(0, head.length)
  return Buffer.concat([length, head, ...contents])
}

/**
 * Reads what `encodeArchive` has written. All paths are in one of its folders, and none leads through a link.
 *
 * @throws {KeepError} damaged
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

/** Whether each path is new, and in a directory that came before it: so a link is never on the way to a file. */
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

function damaged(): KeepError {
  return new KeepError('damaged', 'The copy of the folders is damaged')
}
