import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { access, copyFile, mkdir, open, readFile, rename, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { encodeSeed } from '@muster/mesh/storage/stored-files.ts'
import { StoredDataError } from '@muster/protocol/stored/stored-error.ts'
import { decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { syncPath } from '@muster/runtime/files/durable-file.ts'
import { type Static, Type } from 'typebox'
import { MESH_KEY_FILE } from '../clusters/mesh/config.ts'
import { readKeyFile } from '../clusters/mesh/key-file.ts'
import { createPrivateFile } from '../store/database/private-file.ts'
import { openStore, SQLITE_FILE, type Store } from '../store/store.ts'
import { StoreError } from '../store/store-error.ts'
import { VERSION } from '../version.ts'
import { wireTime } from '../wire-time.ts'

/** The manifest stored next to a backup, as `FILE.json`. */
const Manifest = Type.Object({
  format: Type.Literal('muster-coordinator-backup/1'),
  program: Type.String(),
  migrations: Type.Array(Type.String()),
  sha256: Type.String({ pattern: '^[0-9a-f]{64}$' }),
  sizeBytes: Type.Integer({ minimum: 0 }),
  createdAt: Type.String(),
  /** SHA-256 of the mesh key in `FILE.mesh-key`; absent when there was none. */
  meshKeySha256: Type.Optional(Type.String({ pattern: '^[0-9a-f]{64}$' })),
})
export type Manifest = Static<typeof Manifest>

const ANOTHER_COPY = 'Use another copy of this backup, together with its .json manifest.'
const MANIFEST = storedFormat('coordinator/backup-manifest', Manifest, { recovery: ANOTHER_COPY })

/**
 * Returns the path of a backup's mesh key. The key can sign for every cluster, so it is a separate file that can be
 * stored elsewhere.
 */
export function keyBeside(file: string): string {
  return `${file}.mesh-key`
}

/**
 * Copies the store, which may be in use, to a new file, and writes the manifest and mesh key next to it.
 *
 * @param keyFile - path of the mesh key, if this coordinator has one
 * @throws {StoreError} not-empty - the file exists; unusable
 */
export async function backup(store: Store, file: string, now: number, keyFile?: string): Promise<Manifest> {
  if (await exists(file)) {
    throw new StoreError('not-empty', `${file} already exists`, { hint: 'Choose a file name that does not exist yet.' })
  }
  const part = `${file}.part`
  await rm(part, { force: true })
  await createPrivateFile(part)
  try {
    await store.copyTo(part)
    const key = keyFile === undefined ? undefined : await readKey(keyFile)
    const manifest: Manifest = {
      format: 'muster-coordinator-backup/1',
      program: VERSION,
      migrations: [...(await store.migrations()).applied],
      sha256: await digestOf(part),
      sizeBytes: (await stat(part)).size,
      createdAt: wireTime(now),
      ...(key === undefined ? {} : { meshKeySha256: digestOfText(key) }),
    }
    if (key !== undefined) await writeDurably(keyBeside(file), key)
    await writeDurably(`${file}.json`, `${JSON.stringify(manifest, null, 2)}\n`)
    await syncPath(part)
    await rename(part, file)
    return manifest
  } finally {
    await rm(part, { force: true })
  }
}

/** Where to restore the mesh key, or whether to skip it. */
export interface RestoreOptions {
  readonly keyFile?: string
  readonly isKeyLeftOut?: boolean
}

/**
 * Restores a backup into a data folder that has no store, and its mesh key to the configured path.
 *
 * @throws {StoreError} not-empty, damaged, too-old, too-new
 */
export async function restore(file: string, folder: string, options: RestoreOptions = {}): Promise<Manifest> {
  const target = join(folder, SQLITE_FILE)
  // SQLite would apply a leftover write-ahead log to the restored file.
  if ((await exists(target)) || (await exists(`${target}-wal`))) {
    throw new StoreError('not-empty', `${folder} already contains a store`, {
      hint: 'Restore into an empty folder, then start the coordinator with --data set to that folder.',
    })
  }
  const manifest = await readManifest(`${file}.json`)
  if ((await digestOf(file)) !== manifest.sha256) throw damaged(`${file} does not match the checksum in its manifest`)
  const putKey = await prepareKey(file, manifest, { keyFile: join(folder, MESH_KEY_FILE), ...options })
  await mkdir(folder, { recursive: true, mode: 0o700 })
  const part = `${target}.part`
  await rm(part, { force: true })
  await createPrivateFile(part)
  await copyFile(file, part)
  await syncPath(part)
  await rename(part, target)
  try {
    await checkRestored(folder, file)
    await putKey()
  } catch (error) {
    for (const suffix of ['', '-wal', '-shm']) await rm(`${target}${suffix}`, { force: true })
    throw error
  }
  return manifest
}

async function checkRestored(folder: string, file: string): Promise<void> {
  const store = await openStore({ kind: 'sqlite', folder }, { name: file })
  try {
    const [problem] = await store.integrity()
    if (problem !== undefined) throw damaged(`${file} is damaged: ${problem}`)
    await store.migrations()
  } finally {
    await store.close()
  }
}

/** Validates the key before anything is written. @returns a function that writes it */
async function prepareKey(
  file: string,
  { meshKeySha256 }: Manifest,
  { keyFile, isKeyLeftOut = false }: RestoreOptions & { readonly keyFile: string },
): Promise<() => Promise<void>> {
  if (meshKeySha256 === undefined || isKeyLeftOut) return async () => undefined
  const key = await readKey(keyBeside(file))
  if (key === undefined || digestOfText(key) !== meshKeySha256) {
    throw new StoreError('damaged', `${keyBeside(file)} is not the mesh key that was backed up`, {
      hint: 'Put the key next to the backup, or add --without-mesh-key (members of all clusters must then rejoin).',
    })
  }
  const present = await readKey(keyFile)
  if (present !== undefined && present !== key) {
    throw new StoreError('not-empty', `${keyFile} contains a different mesh key`, {
      hint: 'Move it elsewhere if it is no longer needed.',
    })
  }
  return () => writeDurably(keyFile, key)
}

async function readKey(path: string): Promise<string | undefined> {
  const seed = await readKeyFile(path)
  return seed === undefined ? undefined : encodeSeed(seed)
}

function digestOfText(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

async function readManifest(path: string): Promise<Manifest> {
  try {
    const manifest = decodeStored(MANIFEST, await readFile(path), path)
    if (manifest !== undefined) return manifest
  } catch (cause) {
    if (!(cause instanceof StoredDataError)) throw damaged(`${path} cannot be read`, cause)
    // These codes have the exit codes that scripts expect of `restore`.
    throw new StoreError(cause.code === 'state-newer' ? 'too-new' : 'damaged', cause.message, { hint: cause.hint })
  }
  throw damaged(`${path} is not a backup manifest`)
}

function damaged(message: string, cause?: unknown): StoreError {
  return new StoreError('damaged', message, {
    hint: ANOTHER_COPY,
    ...(cause === undefined ? {} : { cause }),
  })
}

async function digestOf(path: string): Promise<string> {
  const hash = createHash('sha256')
  try {
    await pipeline(createReadStream(path), hash)
  } catch (cause) {
    throw damaged(`${path} cannot be read`, cause)
  }
  return hash.digest('hex')
}

async function writeDurably(path: string, content: string): Promise<void> {
  await createPrivateFile(path)
  const handle = await open(path, 'w', 0o600)
  await handle.writeFile(content)
  await handle.sync()
  await handle.close()
  await syncPath(dirname(path))
}

async function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  )
}
