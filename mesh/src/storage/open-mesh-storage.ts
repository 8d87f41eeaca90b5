import { rename } from 'node:fs/promises'
import { join } from 'node:path'
import type { Secret } from '@muster/protocol/secret.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import { clearTemporaryFiles } from '@muster/runtime/files/durable-file.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { RememberedPeer } from '../membership/dialing/dialing-state.ts'
import { hashToken } from '../trust/join-token.ts'
import { createIssuerJournal } from './issuer-journal.ts'
import type { MeshStorage, StoredDocuments } from './mesh-storage.ts'
import {
  createPrivateFile,
  openPrivateFolder,
  readPrivateFile,
  removePrivateFile,
  withStorageErrors,
  writePrivateFile,
} from './private-file.ts'
import { damaged, StorageError } from './storage-error.ts'
import {
  decodeBootId,
  decodeDefinition,
  decodeDocument,
  decodeDocuments,
  decodeRemembered,
  decodeSeed,
  decodeUsedTokens,
  encodeLines,
  encodeRemembered,
  encodeSeed,
  FILES,
  MAX_BYTES,
  MAX_USED_TOKENS,
  trimRemembered,
} from './stored-files.ts'

const SEED_BYTES = 32
const NEW_KEY = 'Restore it from a backup, or remove the folder and give the machine a new join token.'
const NEW_CERTIFICATE = 'Delete the file and give the machine a new join token so that it can rejoin.'
const NEW_DEFINITION = 'Delete the file. The next certificate renewal restores it.'

/** Dependencies of `openMeshStorage`. */
export interface MeshStorageDeps {
  readonly clock: Pick<Clock, 'now'>
  readonly random: Pick<Random, 'bytes'>
  readonly log: Log
}

/** A kind of file and its decoder. */
interface Reading<T> {
  readonly name: keyof typeof MAX_BYTES
  readonly decode: (text: string) => T | undefined
}

/** Content of the folder, in memory. */
interface Content {
  documents: StoredDocuments
  remembered: readonly RememberedPeer[]
  bootId: number | undefined
  used: readonly string[]
}

/**
 * Opens the folder of a node for one cluster; creates it if it is missing. Only one process may use it at a time.
 *
 * @throws {StorageError} unusable, unsafe; damaged - the certificate or definition has changed. The other files are
 * caches, which the mesh refills: a damaged one is renamed to `NAME.damaged`, and the node continues without it.
 */
export async function openMeshStorage(folder: string, deps: MeshStorageDeps): Promise<MeshStorage> {
  await openPrivateFolder(folder)
  await withStorageErrors(folder, 'used', () => clearTemporaryFiles(folder))
  const content = await readContent(folder, deps.log)
  const pathOf = (name: keyof typeof FILES) => join(folder, FILES[name])
  const mutex = createMutex()
  const journal = createIssuerJournal(pathOf('journal'), deps)
  const isTokenUsed = (token: Secret) => content.used.includes(hashToken(token.reveal()))
  return {
    folder,
    seed: () => mutex(() => readOrCreateSeed(folder, deps.random)),
    documents: () => content.documents,
    saveDocuments: (changes) => mutex(() => saveDocuments(folder, content, changes)),
    remembered: () => content.remembered,
    saveRemembered: (peers) =>
      mutex(async () => {
        const trimmed = trimRemembered(peers)
        await writePrivateFile(pathOf('remembered'), encodeRemembered(trimmed))
        content.remembered = trimmed
      }),
    isTokenUsed,
    saveUsedToken: (token) =>
      mutex(async () => {
        if (isTokenUsed(token)) return
        const used = [...content.used, hashToken(token.reveal())].slice(-MAX_USED_TOKENS)
        await writePrivateFile(pathOf('usedTokens'), encodeLines(used))
        content.used = used
      }),
    nextBootId: (now) =>
      mutex(async () => {
        const bootId = Math.max(Math.trunc(now), (content.bootId ?? 0) + 1)
        await writePrivateFile(pathOf('bootId'), encodeLines([bootId]))
        content.bootId = bootId
        return bootId
      }),
    journal: async () => journal,
  }
}

/** The definition comes first, as a certificate is useless without it. */
async function saveDocuments(folder: string, content: Content, changes: Partial<StoredDocuments>): Promise<void> {
  for (const name of ['definition', 'revocations', 'certificate'] as const) {
    if (!(name in changes)) continue
    const next: StoredDocuments = { ...content.documents, [name]: changes[name] }
    const lines = name === 'revocations' ? next.revocations : next[name]
    const path = join(folder, FILES[name])
    if (lines === undefined) await removePrivateFile(path)
    else await writePrivateFile(path, encodeLines(typeof lines === 'string' ? [lines] : lines))
    content.documents = next
  }
}

async function readContent(folder: string, log: Log): Promise<Content> {
  const required = <T>(reading: Reading<T>, hint: string) => readRequired(folder, reading, hint)
  const optional = <T>(reading: Reading<T>) => readOptional(folder, reading, log)
  return {
    documents: {
      certificate: await required({ name: 'certificate', decode: decodeDocument }, NEW_CERTIFICATE),
      definition: await required({ name: 'definition', decode: decodeDefinition }, NEW_DEFINITION),
      revocations: (await optional({ name: 'revocations', decode: decodeDocuments })) ?? [],
    },
    remembered: (await optional({ name: 'remembered', decode: decodeRemembered })) ?? [],
    bootId: await optional({ name: 'bootId', decode: decodeBootId }),
    used: (await optional({ name: 'usedTokens', decode: decodeUsedTokens })) ?? [],
  }
}

async function readRequired<T>(folder: string, { name, decode }: Reading<T>, hint: string): Promise<T | undefined> {
  const path = join(folder, FILES[name])
  const bytes = await readPrivateFile(path, MAX_BYTES[name])
  if (bytes === undefined) return undefined
  const value = decode(Buffer.from(bytes).toString('utf8'))
  if (value === undefined) throw damaged(path, 'its content is invalid', hint)
  return value
}

async function readOptional<T>(folder: string, reading: Reading<T>, log: Log): Promise<T | undefined> {
  const path = join(folder, FILES[reading.name])
  try {
    return await readRequired(folder, reading, '')
  } catch (error) {
    if (!(error instanceof StorageError) || error.code !== 'damaged') throw error
    log.warn({ error, path }, 'renamed a damaged file; continuing without it')
    await withStorageErrors(path, 'renamed', () => rename(path, `${path}.damaged`))
    return undefined
  }
}

async function readOrCreateSeed(folder: string, random: Pick<Random, 'bytes'>): Promise<Uint8Array> {
  const path = join(folder, FILES.seed)
  const read = () => readRequired(folder, { name: 'seed', decode: decodeSeed }, NEW_KEY)
  const content = await read()
  if (content !== undefined) return content
  await createPrivateFile(path, encodeSeed(random.bytes(SEED_BYTES)))
  // Reads the file again, as another process may have created it first.
  const drawn = await read()
  if (drawn === undefined) throw damaged(path, 'it has disappeared', NEW_KEY)
  return drawn
}
