import { createHash } from 'node:crypto'
import { open, readdir, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Backup, CHUNK_BYTES } from '@muster/protocol/wire/clusters/backups.ts'
import { replaceFile, syncPath } from '@muster/runtime/files/durable-file.ts'
import { openPrivateFolder, readPrivateFile } from '@muster/runtime/files/private-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { type Static, Type } from 'typebox'

/** The backups of one slot, sealed by its machines. A backup becomes visible only once it is completely on disk. */
export interface BackupStore {
  /** Lists the backups, newest first. */
  backups(): Promise<readonly Backup[]>
  /** Deletes backups whose digest no longer matches. @returns the deleted backups */
  removeDamaged(): Promise<readonly Backup[]>
  /** Appends one chunk of an upload. @returns the offset of the next expected chunk */
  add(backup: Backup, offset: number, chunk: Uint8Array): Promise<number>
  /** Reads one chunk, or returns undefined if the backup does not exist. */
  read(digest: string, offset: number): Promise<Uint8Array | undefined>
}

/** Metadata stored next to each backup. `order` is a sequence number, because machine clocks can go backwards. */
const Metadata = Type.Object({ order: Type.Integer({ minimum: 1 }), copy: Backup })
type Metadata = Static<typeof Metadata>

/** Number of backups retained per slot. */
const RETAINED_BACKUPS = 2
const UPLOAD_FILE = 'arriving'
const MAX_METADATA_BYTES = 4096

/** Opens the store for one slot. @param folder - used only for this slot, and created on the first upload */
export function openBackupStore(folder: string): BackupStore {
  const pathOf = (digest: string) => join(folder, `${digest}.copy`)
  const uploadPath = join(folder, UPLOAD_FILE)

  const listMetadata = async (): Promise<readonly Metadata[]> => {
    const names = (await namesIn(folder)).filter((name) => name.endsWith('.json'))
    const allMetadata = await Promise.all(names.map((name) => readMetadata(join(folder, name))))
    const generationOf = ({ copy: backup }: Metadata) => backup.slot.generation
    return allMetadata
      .filter((metadata) => metadata !== undefined)
      .toSorted((left, right) => generationOf(right) - generationOf(left) || right.order - left.order)
  }

  const backups = async () => (await listMetadata()).map(({ copy: backup }) => backup)

  const deleteBackup = async ({ digest }: Backup) => {
    await rm(join(folder, `${digest}.json`), { force: true })
    await rm(pathOf(digest), { force: true })
  }

  /** Also removes partial files left behind by a crash. */
  const keepOnly = async (retainedBackups: readonly Backup[]) => {
    const isKept = (name: string) => retainedBackups.some(({ digest }) => name.startsWith(digest))
    for (const old of await backups()) if (!isKept(old.digest)) await deleteBackup(old)
    for (const name of await namesIn(folder)) if (!isKept(name)) await rm(join(folder, name), { force: true })
  }

  const commitUpload = async (backup: Backup) => {
    if ((await digestOf(uploadPath)) !== backup.digest) {
      await rm(uploadPath, { force: true })
      return 0
    }
    await syncPath(uploadPath)
    await rename(uploadPath, pathOf(backup.digest))
    // The metadata is written last and commits the backup.
    const order = Math.max(0, ...(await listMetadata()).map((metadata) => metadata.order)) + 1
    await replaceFile(join(folder, `${backup.digest}.json`), JSON.stringify({ order, copy: backup } satisfies Metadata))
    await keepOnly((await backups()).slice(0, RETAINED_BACKUPS))
    return backup.bytes
  }

  return {
    backups,
    async removeDamaged() {
      const all = await backups()
      const digests = await Promise.all(all.map(({ digest }) => digestOf(pathOf(digest))))
      const damagedBackups = all.filter(({ digest }, index) => digests[index] !== digest)
      for (const backup of damagedBackups) await deleteBackup(backup)
      return damagedBackups
    },
    async add(backup, offset, chunk) {
      await openPrivateFolder(folder)
      if ((await listMetadata()).some((metadata) => metadata.copy.digest === backup.digest)) return backup.bytes
      const receivedBytes = offset === 0 ? 0 : await sizeOf(uploadPath)
      if (offset !== receivedBytes || offset + chunk.length > backup.bytes) return 0
      const file = await open(uploadPath, offset === 0 ? 'w' : 'a', 0o600)
      try {
        await file.writeFile(chunk)
      } finally {
        await file.close()
      }
      const size = offset + chunk.length
      return size === backup.bytes ? await commitUpload(backup) : size
    },
    async read(digest, offset) {
      try {
        const file = await open(pathOf(digest), 'r')
        try {
          const { buffer, bytesRead } = await file.read(Buffer.alloc(CHUNK_BYTES), 0, CHUNK_BYTES, offset)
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

async function readMetadata(path: string): Promise<Metadata | undefined> {
  const text = await readPrivateFile(path, MAX_METADATA_BYTES)
  return text === undefined ? undefined : decodeJson(Metadata, text)
}

async function digestOf(path: string): Promise<string | undefined> {
  const hash = createHash('sha256')
  try {
    const file = await open(path, 'r')
    // The stream closes the file.
    for await (const part of file.createReadStream({ highWaterMark: CHUNK_BYTES })) hash.update(part as Uint8Array)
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
