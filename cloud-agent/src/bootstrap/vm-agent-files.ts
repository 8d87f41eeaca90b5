import { execFile } from 'node:child_process'
import { createHash, type Hash } from 'node:crypto'
import { createReadStream, createWriteStream } from 'node:fs'
import { mkdir, mkdtemp, open, rename, rm, stat, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { isSea } from 'node:sea'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import { constants, createGzip } from 'node:zlib'
import { CloudError, sanitizeCloudMessage } from '@muster/clouds/cloud/cloud-error.ts'
import type { PinnedFile } from '@muster/contexts/bootstrap/program.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { readAttachedFile } from '@muster/runtime/files/attached-files.ts'
import { applyDelta, DELTA_SUFFIX, decodeDelta } from '@muster/runtime/files/executable-delta.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'

/** The gzipped VM agents that this cloud agent serves. */
export interface VmAgentFiles {
  /** What new machines get, one for each architecture. */
  readonly current: readonly PinnedFile[]
  /** Every intact file by its SHA-256, including earlier ones that a booting machine may still have pinned. */
  readonly stored: ReadonlyMap<string, StoredFile>
}

/** A gzipped executable in the state folder. */
export interface StoredFile {
  readonly path: string
  readonly bytes: number
  readonly sha256: string
  /** SHA-256 of the file that it was made from. */
  readonly sourceSha256: string
}

/** Where a VM agent comes from. */
interface Source {
  readonly arch: PinnedFile['arch']
  read(): Readable
}

const FOLDER = 'vm-agent'
/** `SOURCE_SHA256-SHA256.gz` */
const FILE_NAME = /^([0-9a-f]{64})-([0-9a-f]{64})\.gz$/
const HOST_ARCH = process.arch === 'arm64' ? 'arm64' : 'x64'
/** Offset and values of the ELF `e_machine` field. */
const ELF_MACHINE_OFFSET = 18
const ELF_MACHINES: Readonly<Record<number, PinnedFile['arch']>> = { 62: 'x64', 183: 'arm64' }

/**
 * Puts the VM agents into the state folder, unless they are there already. They come only from this host, and their
 * hashes are computed here.
 *
 * @param executables - the `vm_agent` setting. The cloud agent's own VM agent is added unless one of them has its
 * architecture
 * @throws {CloudError} invalid - with the reason
 */
export async function prepareVmAgents(
  stateFolder: string,
  executables: readonly string[],
  signal: AbortSignal,
): Promise<VmAgentFiles> {
  try {
    const sources = await Promise.all(executables.map(executableSource))
    if (new Set(sources.map(({ arch }) => arch)).size < sources.length)
      throw new Error('"vm_agent" names two executables for the same architecture')
    if (!sources.some(({ arch }) => arch === HOST_ARCH)) sources.push(await ownSource(signal))
    const folder = join(stateFolder, FOLDER)
    await mkdir(folder, { recursive: true, mode: 0o700 })
    const stored = await readStored(folder)
    const current: PinnedFile[] = []
    for (const source of sources) {
      const sourceSha256 = await sha256Of(source.read())
      const known = [...stored.values()].find((file) => file.sourceSha256 === sourceSha256)
      const file = known ?? (await store(folder, source, sourceSha256, signal))
      stored.set(file.sha256, file)
      current.push({ arch: source.arch, sha256: file.sha256, bytes: file.bytes })
    }
    return { current, stored }
  } catch (cause) {
    signal.throwIfAborted()
    throw new CloudError('invalid', `cannot serve the VM agent: ${sanitizeCloudMessage(messageOf(cause))}`, {
      cause,
      hint: 'Fix that, or set "vm_agent" to the path of a muster-agent executable. If all images include it, set "vm_agent = off".',
    })
  }
}

/**
 * Deletes all files but the current ones and as many of those that were current last.
 *
 * @param now - epoch milliseconds
 * @param pinned - files to keep as well
 */
export async function pruneVmAgents(
  stateFolder: string,
  { current, stored }: VmAgentFiles,
  now: number,
  pinned: readonly PinnedFile[] = [],
): Promise<void> {
  const folder = join(stateFolder, FOLDER)
  const inUse = current.flatMap(({ sha256 }) => stored.get(sha256)?.path ?? [])
  for (const path of inUse) await utimes(path, now / 1000, now / 1000)
  const earlier = [...stored.values()].filter(({ path }) => !inUse.includes(path))
  const dated = await Promise.all(earlier.map(async ({ path }) => ({ path, usedAt: (await stat(path)).mtimeMs })))
  const latest = dated.toSorted((left, right) => right.usedAt - left.usedAt).slice(0, inUse.length)
  const kept = new Set([
    ...inUse,
    ...pinned.map(({ sha256 }) => stored.get(sha256)?.path),
    ...latest.map(({ path }) => path),
  ])
  for (const name of await namesIn(folder)) {
    if (!kept.has(join(folder, name))) await rm(join(folder, name), { recursive: true, force: true })
  }
}

/** The shipped executable has the VM agent's delta attached, and the same Node.js. A checkout builds it. */
async function ownSource(signal: AbortSignal): Promise<Source> {
  if (!isSea()) return executableSource(await buildFromCheckout(signal))
  const attached = readAttachedFile(process.execPath, `muster-agent${DELTA_SUFFIX}`)
  if (attached === undefined) throw new Error('this executable does not contain it')
  return { arch: HOST_ARCH, read: () => Readable.from(applyDelta(decodeDelta(attached), process.execPath)) }
}

async function buildFromCheckout(signal: AbortSignal): Promise<string> {
  const builder = join(import.meta.dirname, '../../../packaging/src/print-program.ts')
  const { stdout } = await promisify(execFile)(process.execPath, [builder, 'muster-agent', HOST_ARCH], {
    signal,
  }).catch((cause: Error & { readonly stderr?: string }) => {
    throw new Error(`the build from the checkout failed: ${cause.stderr || cause.message}`, { cause })
  })
  return stdout.trim()
}

async function executableSource(path: string): Promise<Source> {
  await using file = await open(path, 'r')
  const { buffer: head } = await file.read(Buffer.alloc(ELF_MACHINE_OFFSET + 2), 0, ELF_MACHINE_OFFSET + 2, 0)
  const isElf = head.toString('latin1', 0, 4) === '\x7fELF'
  const arch = isElf ? ELF_MACHINES[head.readUInt16LE(ELF_MACHINE_OFFSET)] : undefined
  if (arch === undefined) throw new Error(`${path} is not a Linux executable for x64 or arm64`)
  return { arch, read: () => createReadStream(path) }
}

/** Skips damaged files, for example after a power cut, so that they are made again. */
async function readStored(folder: string): Promise<Map<string, StoredFile>> {
  const stored = new Map<string, StoredFile>()
  for (const name of await namesIn(folder)) {
    const [, sourceSha256, sha256] = FILE_NAME.exec(name) ?? []
    const path = join(folder, name)
    if (sourceSha256 === undefined || sha256 !== (await sha256Of(createReadStream(path)))) continue
    stored.set(sha256, { path, sha256, sourceSha256, bytes: (await stat(path)).size })
  }
  return stored
}

async function store(folder: string, source: Source, sourceSha256: string, signal: AbortSignal): Promise<StoredFile> {
  const drafts = await mkdtemp(join(folder, 'draft-'))
  try {
    const draft = join(drafts, 'file')
    const copied = createHash('sha256')
    // The first launch waits for this. The default level takes three times as long, and saves only a tenth.
    const gzip = createGzip({ level: constants.Z_BEST_SPEED })
    await pipeline([observe(source.read(), copied), gzip, createWriteStream(draft)], { signal })
    if (copied.digest('hex') !== sourceSha256) throw new Error('its executable changed while it was being read')
    const sha256 = await sha256Of(createReadStream(draft))
    const path = join(folder, `${sourceSha256}-${sha256}.gz`)
    await rename(draft, path)
    return { path, sha256, sourceSha256, bytes: (await stat(path)).size }
  } finally {
    await rm(drafts, { recursive: true, force: true })
  }
}

function observe(stream: Readable, hash: Hash): Readable {
  return stream.on('data', (chunk) => hash.update(chunk))
}

/** Returns the SHA-256 of a stream's content, in hex. */
export async function sha256Of(stream: Readable): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of stream) hash.update(chunk)
  return hash.digest('hex')
}
