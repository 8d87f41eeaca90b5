import { createHash } from 'node:crypto'
import { createReadStream, existsSync } from 'node:fs'
import { chmod, mkdir, open, readdir, rename, rm, stat, statfs } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { transientDelayMs } from '@muster/protocol/errors/transient.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { retry } from '@muster/protocol/time/retry.ts'
import { syncPath } from '@muster/runtime/files/durable-file.ts'
import { waitForFileLock } from '@muster/runtime/files/file-lock.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { type Host, VmError } from '../hypervisor.ts'
import { downloadFailed, type FileResponse, httpGet } from './http-get.ts'

/** A file to download. */
export interface RemoteFile {
  readonly url: string
  /** Its file name, for messages and for the cache. */
  readonly name: string
  readonly checksum: { readonly algorithm: 'sha256' | 'sha512'; readonly hex: string }
}

/** How a download reports progress, one line at a time, and how it is canceled. */
export interface DownloadOptions {
  report(text: string): void
  readonly signal: AbortSignal
}

/** Maximum size of a file. Stock images have less than 1 GB. */
const MAX_BYTES = 20e9
/** Disk space that a download leaves free. */
const RESERVE_BYTES = 200e6
const PROGRESS_INTERVAL_MS = 5000
/** Number of checksum digits that a cached file's name begins with. */
const KEY_LENGTH = 32

/**
 * Returns the path of a file in the cache, and downloads it first if necessary. An interrupted download resumes. A file
 * gets its final name only once it is verified, and is never changed afterwards, because it may be the
 * backing file of a VM's disk.
 *
 * @throws {VmError} download-failed, checksum-mismatch, disk-full; the signal's reason
 */
export async function download(host: Host, file: RemoteFile, options: DownloadOptions): Promise<string> {
  const path = cachePath(host, file)
  if (existsSync(path)) return path
  try {
    await mkdir(host.imagesFolder, { recursive: true, mode: 0o700 })
    using _lock = await waitForLock(host, file, options)
    if (existsSync(path)) return path
    const partial = `${path}.part`
    await removeOutdatedParts(host, basename(partial))
    await downloadVerified(host, file, partial, options)
    await syncPath(partial)
    await rename(partial, path)
    await chmod(path, 0o444)
    await syncPath(host.imagesFolder)
    return path
  } catch (error) {
    options.signal.throwIfAborted()
    throw cacheError(host, error)
  }
}

/** Returns the path that a file has once it is downloaded. */
export function cachePath(host: Host, { name, checksum }: RemoteFile): string {
  const entry = `${checksum.hex.toLowerCase().slice(0, KEY_LENGTH)}-${name}`
  return join(host.imagesFolder, entry.replace(/[^\w.-]/g, '_'))
}

/** Turns a system error from writing to the cache into a `VmError`. Other errors are returned as they are. */
export function cacheError({ imagesFolder }: Host, cause: unknown): unknown {
  const code = systemCode(cause)
  if (code === undefined || cause instanceof VmError) return cause
  if (code === 'ENOSPC' || code === 'EDQUOT') return diskFull(`No space is left in ${imagesFolder}`)
  const hint = 'Check that this folder is yours and is writable.'
  return new VmError('download-failed', `Cannot write to ${imagesFolder} (${code})`, { cause, hint })
}

function diskFull(message: string): VmError {
  return new VmError('disk-full', message, { hint: 'Free some disk space, and try again: the download resumes.' })
}

/** All versions of a file share a lock, so that one can remove the parts of another. */
async function waitForLock(host: Host, file: RemoteFile, { report, signal }: DownloadOptions): Promise<Disposable> {
  const path = join(host.imagesFolder, `.${basename(cachePath(host, file)).slice(KEY_LENGTH + 1)}.lock`)
  const onWait = () => report(`Waiting for another download of ${file.name}`)
  return await waitForFileLock(path, { clock: host.clock, signal, onWait })
}

async function removeOutdatedParts({ imagesFolder }: Host, current: string): Promise<void> {
  for (const name of await readdir(imagesFolder)) {
    if (name !== current && name.slice(KEY_LENGTH) === current.slice(KEY_LENGTH)) await rm(join(imagesFolder, name))
  }
}

async function downloadVerified(
  host: Host,
  file: RemoteFile,
  partial: string,
  options: DownloadOptions,
): Promise<void> {
  const isResumed = (await sizeOf(partial)) > 0
  await downloadWithRetries(host, file, partial, options)
  options.report(`Verifying ${file.name}`)
  const hash = createHash(file.checksum.algorithm)
  for await (const chunk of createReadStream(partial, { signal: options.signal })) hash.update(chunk)
  if (hash.digest('hex') === file.checksum.hex.toLowerCase()) return
  await rm(partial)
  if (!isResumed) {
    const message = `${file.name} from ${new URL(file.url).host} does not match its published checksum`
    throw new VmError('checksum-mismatch', message, {
      hint: 'The download was deleted. Try again later, or on another network: a mirror may be out of date.',
    })
  }
  // A power failure may have damaged the earlier part.
  options.report('The resumed download is damaged. Starting over.')
  await downloadVerified(host, file, partial, options)
}

async function downloadWithRetries(host: Host, file: RemoteFile, partial: string, options: DownloadOptions) {
  let largestSize = await sizeOf(partial)
  let failures = 0
  const download = () => downloadRest(host, file, partial, options)
  await retry({ clock: host.clock, signal: options.signal }, download, async (error) => {
    if (!(error instanceof VmError && error.isTransient)) return undefined
    const size = await sizeOf(partial)
    if (size > largestSize) failures = 0
    largestSize = Math.max(largestSize, size)
    const delayMs = transientDelayMs(failures++)
    if (delayMs !== undefined) options.report(`${error.message}. Retrying.`)
    return delayMs
  })
}

async function downloadRest(host: Host, file: RemoteFile, partial: string, { report, signal }: DownloadOptions) {
  const offset = await sizeOf(partial)
  using response = await httpGet(host, file.url, offset, signal)
  // Nothing follows the offset. The checksum decides whether that is the whole file.
  if (response.status === 416) return
  const { start, total } = rangeOf(response)
  await using output = await open(partial, start === offset ? 'a' : 'w')
  if (start !== offset && start !== 0) throw downloadFailed(file.url, 'the wrong range was sent', { isTransient: true })
  if (total !== undefined) {
    checkSize(file, total)
    await checkFreeSpace(host, file, total - start)
  }
  const title = total === undefined ? file.name : `${file.name} (${formatBytes(total)})`
  report(
    start > 0 ? `Resuming ${title} at ${formatBytes(start)}` : `Downloading ${title} from ${new URL(file.url).host}`,
  )
  const startedAt = host.clock.monotonic()
  let reportedAt = startedAt
  let size = start
  for await (const chunk of response.body) {
    size += chunk.length
    checkSize(file, size)
    await output.writeFile(chunk)
    if (host.clock.monotonic() - reportedAt < PROGRESS_INTERVAL_MS) continue
    reportedAt = host.clock.monotonic()
    report(formatProgress(size, total, (size - start) / (reportedAt - startedAt)))
  }
  if (size < (total ?? 0)) throw downloadFailed(file.url, 'only a part was sent', { isTransient: true })
}

/** Returns the offset of a response's body (NaN if malformed), and the size of the whole file if it is known. */
function rangeOf({ status, headers }: FileResponse): { readonly start: number; readonly total: number | undefined } {
  if (status === 200) return { start: 0, total: Number(headers['content-length']) || undefined }
  const [, start, total] = /^bytes (\d+)-\d+\/(\d+|\*)$/.exec(headers['content-range'] ?? '') ?? []
  return { start: Number(start), total: Number(total) || undefined }
}

function checkSize({ url }: RemoteFile, bytes: number): void {
  if (bytes > MAX_BYTES) throw downloadFailed(url, `it is larger than ${formatBytes(MAX_BYTES)}`)
}

async function checkFreeSpace({ imagesFolder }: Host, { name }: RemoteFile, bytes: number): Promise<void> {
  const { bavail, bsize, blocks } = await statfs(imagesFolder)
  const free = bavail * bsize
  const needed = bytes + RESERVE_BYTES
  // Some network file systems report no size at all.
  if (blocks > 0 && free < needed)
    throw diskFull(`${name} needs ${formatBytes(needed)} of free space, but ${imagesFolder} has ${formatBytes(free)}`)
}

function formatProgress(size: number, total: number | undefined, bytesPerMs: number): string {
  const speed = `${formatBytes(bytesPerMs * 1000)}/s`
  if (total === undefined) return `Downloaded ${formatBytes(size)}, ${speed}`
  const left = formatDuration((total - size) / bytesPerMs)
  return `Downloaded ${Math.floor((100 * size) / total)}% of ${formatBytes(total)}, ${speed}, ${left} left`
}

async function sizeOf(path: string): Promise<number> {
  return existsSync(path) ? (await stat(path)).size : 0
}
