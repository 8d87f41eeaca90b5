import { createHash } from 'node:crypto'
import { open, readdir, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { KeptCopy, PIECE_BYTES } from '@muster/protocol/wire/kept-copies.ts'
import { replaceFile, syncPath } from '@muster/runtime/files/durable-file.ts'
import { openPrivateFolder, readPrivateFile } from '@muster/runtime/files/private-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { type Static, Type } from 'typebox'

/** Copies of the folders of one place, sealed by its machines. A copy is on disk as a whole before it counts. */
export interface CopyStore {
  /** The newest first. */
  copies(): Promise<readonly KeptCopy[]>
  /** Removes those whose bytes are not what was stored. @returns them */
  removeDamaged(): Promise<readonly KeptCopy[]>
  /**
   * Adds a piece of a copy that arrives.
   *
   * @returns the offset of the piece that is wanted next
   */
  add(copy: KeptCopy, offset: number, piece: Uint8Array): Promise<number>
  /** Undefined for a copy that is not here. */
  read(digest: string, offset: number): Promise<Uint8Array | undefined>
}

/** Beside the bytes of each copy. `order` rises with each: clocks of machines may be set back. */
const Head = Type.Object({ order: Type.Integer({ minimum: 1 }), copy: KeptCopy })
type Head = Static<typeof Head>

/** Of each place. */
const KEPT = 2
const ARRIVING = 'arriving'
const MAX_HEAD_BYTES = 4096

/** @param folder - of this place alone; made at the first copy */
export function openCopyStore(folder: string): CopyStore {
  const pathOf = (digest: string) => join(folder, `${digest}.copy`)
  const arriving = join(folder, ARRIVING)

  const known = async (): Promise<readonly Head[]> => {
    const names = (await namesIn(folder)).filter((name) => name.endsWith('.json'))
    const heads = await Promise.all(names.map((name) => readHead(join(folder, name))))
    const generationOf = ({ copy }: Head) => copy.slot.generation
    return heads
      .filter((head) => head !== undefined)
      .toSorted((left, right) => generationOf(right) - generationOf(left) || right.order - left.order)
  }

  const copies = async () => (await known()).map(({ copy }) => copy)

  const forget = async ({ digest }: KeptCopy) => {
    await rm(join(folder, `${digest}.json`), { force: true })
    await rm(pathOf(digest), { force: true })
  }

  /** Also removes what an agent that died has left half written, or half removed. */
  const keepOnly = async (kept: readonly KeptCopy[]) => {
    const isKept = (name: string) => kept.some(({ digest }) => name.startsWith(digest))
    for (const old of await copies()) if (!isKept(old.digest)) await forget(old)
    for (const name of await namesIn(folder)) if (!isKept(name)) await rm(join(folder, name), { force: true })
  }

  const finish = async (copy: KeptCopy) => {
    if ((await digestOf(arriving)) !== copy.digest) {
      await rm(arriving, { force: true })
      return 0
    }
    await syncPath(arriving)
    await rename(arriving, pathOf(copy.digest))
    // The head is written last and counts: what has none is no copy.
    const order = Math.max(0, ...(await known()).map((head) => head.order)) + 1
    await replaceFile(join(folder, `${copy.digest}.json`), JSON.stringify({ order, copy } satisfies Head))
    await keepOnly((await copies()).slice(0, KEPT))
    return copy.bytes
  }

  return {
    copies,
    async removeDamaged() {
      const all = await copies()
      const digests = await Promise.all(all.map(({ digest }) => digestOf(pathOf(digest))))
      const damaged = all.filter(({ digest }, index) => digests[index] !== digest)
      for (const copy of damaged) await forget(copy)
      return damaged
    },
    async add(copy, offset, piece) {
      await openPrivateFolder(folder)
      if ((await known()).some((head) => head.copy.digest === copy.digest)) return copy.bytes
      const have = offset === 0 ? 0 : await sizeOf(arriving)
      if (offset !== have || offset + piece.length > copy.bytes) return 0
      const file = await open(arriving, offset === 0 ? 'w' : 'a', 0o600)
      try {
        await file.writeFile(piece)
      } finally {
        await file.close()
      }
      const size = offset + piece.length
      return size === copy.bytes ? await finish(copy) : size
    },
    async read(digest, offset) {
      try {
        const file = await open(pathOf(digest), 'r')
        try {
          const { buffer, bytesRead } = await file.read(Buffer.alloc(PIECE_BYTES), 0, PIECE_BYTES, offset)
          return buffer.subarray(0, bytesRead)
        } finally {
          await file.close()
        }
      } catch (error) {
        if (systemCode(error) === 'ENOENT') return undefined
        throw error
      }
    },
  }
}

async function readHead(path: string): Promise<Head | undefined> {
  const text = await readPrivateFile(path, MAX_HEAD_BYTES)
  return text === undefined ? undefined : decodeJson(Head, text)
}

async function digestOf(path: string): Promise<string | undefined> {
  const hash = createHash('sha256')
  try {
    const file = await open(path, 'r')
    // The stream closes the file.
    for await (const part of file.createReadStream({ highWaterMark: PIECE_BYTES })) hash.update(part as Uint8Array)
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined
    throw error
  }
  return hash.digest('hex')
}

async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return 0
    throw error
  }
}

async function namesIn(folder: string): Promise<readonly string[]> {
  try {
    return await readdir(folder)
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return []
    throw error
  }
}
