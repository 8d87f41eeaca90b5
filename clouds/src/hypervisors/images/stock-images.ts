import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { cacheFormat } from '@muster/protocol/stored/stored-format.ts'
import { retry } from '@muster/protocol/time/retry.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { Type } from 'typebox'
import { type Host, VmError } from '../hypervisor.ts'
import { checkImageFile } from './check-image-file.ts'
import { cacheError, cachePath, type DownloadOptions, download, type RemoteFile } from './download.ts'
import { downloadFailed, httpGet } from './http-get.ts'

/** The images that Muster can download. */
export const STOCK_IMAGE_NAMES = ['debian-13', 'debian-12', 'ubuntu-24.04', 'almalinux-9'] as const
export type StockImageName = (typeof STOCK_IMAGE_NAMES)[number]

/** The image of a VM whose user chooses none. */
export const DEFAULT_IMAGE: StockImageName = 'debian-13'

/** Where a distribution publishes the latest build of an image, which is a qcow2 file. */
interface Source {
  /** The URL of the folder with both files. */
  readonly folder: string
  readonly image: string
  /** A file in the format of `sha256sum`. */
  readonly checksums: string
  readonly algorithm: RemoteFile['checksum']['algorithm']
}

/** The checksum of an image's latest build, as of `checkedAt` (epoch milliseconds). */
const LatestBuild = Type.Object({ hex: Type.String(), checkedAt: Type.Number() })
const LATEST_FORMAT = cacheFormat('local-vm/latest-image', LatestBuild)

/** How long a cached image is used before checking for a newer build. */
const MAX_AGE_MS = 28 * 86_400_000
const MAX_CHECKSUMS_BYTES = 2 ** 20
const HEX_LENGTHS = { sha256: 64, sha512: 128 }

/**
 * Returns the absolute path of a disk image for this computer. A stock image is downloaded if necessary, and one that
 * is cached also works offline. MUSTER_IMAGE_MIRROR replaces the origin of the publisher's URLs.
 *
 * @param nameOrFile - one of `STOCK_IMAGE_NAMES`, or the path of a qcow2 or raw image
 * @throws {VmError} bad-image, download-failed, checksum-mismatch, disk-full; the signal's reason
 */
export async function ensureImage(host: Host, nameOrFile: string, options: DownloadOptions): Promise<string> {
  const name = STOCK_IMAGE_NAMES.find((stock) => stock === nameOrFile)
  if (name !== undefined) return await ensureStockImage(host, name, options)
  if (!existsSync(nameOrFile)) {
    throw new VmError('bad-image', `Image not found: ${nameOrFile}`, {
      hint: `Use ${STOCK_IMAGE_NAMES.join(', ')}, or the path of a cloud image.`,
    })
  }
  await checkImageFile(nameOrFile, host.architecture)
  return resolve(nameOrFile)
}

/**
 * Looks up the address and the checksum of an image's latest build.
 *
 * @param format - only Debian publishes raw images
 * @throws {VmError} download-failed
 */
export async function findLatestBuild(
  host: Host,
  name: StockImageName,
  format: 'qcow2' | 'raw',
  signal: AbortSignal,
): Promise<RemoteFile> {
  const published = withMirror(host, sourcesFor(host)[name])
  const source = { ...published, image: published.image.replace(/qcow2$/, format) }
  return buildOf(source, await fetchChecksum(host, source, signal))
}

/** The address at which a distribution publishes its latest image. */
export function stockImageUrl(name: StockImageName, architecture: Host['architecture']): string {
  const { folder, image } = sourcesFor({ architecture })[name]
  return `${folder}/${image}`
}

async function ensureStockImage(host: Host, name: StockImageName, options: DownloadOptions): Promise<string> {
  const source = withMirror(host, sourcesFor(host)[name])
  const record = join(host.imagesFolder, `${name}-${host.architecture}.json`)
  const cached = await findCached(host, source, record)
  if (cached?.isFresh === true) return cached.path
  try {
    const { path, hex } = await downloadLatest(host, source, options, cached !== undefined)
    await replaceFile(record, JSON.stringify({ hex, checkedAt: host.clock.now() }))
    return path
  } catch (cause) {
    options.signal.throwIfAborted()
    const error = cacheError(host, cause)
    if (cached === undefined || !(error instanceof VmError)) throw error
    options.report(`${error.message}. Using the ${name} image that was downloaded earlier.`)
    return cached.path
  }
}

function sourcesFor({ architecture }: Pick<Host, 'architecture'>): Readonly<Record<StockImageName, Source>> {
  const debianArch = architecture === 'x64' ? 'amd64' : 'arm64'
  const rpmArch = architecture === 'x64' ? 'x86_64' : 'aarch64'
  const debian = (version: number, codename: string): Source => ({
    folder: `https://cloud.debian.org/images/cloud/${codename}/latest`,
    // The kernel of "genericcloud" lacks the graphics and SATA drivers that desktops and VirtualBox need.
    image: `debian-${version}-generic-${debianArch}.qcow2`,
    checksums: 'SHA512SUMS',
    algorithm: 'sha512',
  })
  return {
    'debian-13': debian(13, 'trixie'),
    'debian-12': debian(12, 'bookworm'),
    'ubuntu-24.04': {
      folder: 'https://cloud-images.ubuntu.com/releases/noble/release',
      image: `ubuntu-24.04-server-cloudimg-${debianArch}.img`,
      checksums: 'SHA256SUMS',
      algorithm: 'sha256',
    },
    'almalinux-9': {
      folder: `https://repo.almalinux.org/almalinux/9/cloud/${rpmArch}/images`,
      image: `AlmaLinux-9-GenericCloud-latest.${rpmArch}.qcow2`,
      checksums: 'CHECKSUM',
      algorithm: 'sha256',
    },
  }
}

function withMirror({ variables }: Host, source: Source): Source {
  const mirror = variables['MUSTER_IMAGE_MIRROR']
  if (mirror === undefined || mirror === '') return source
  const url = URL.parse(mirror)
  if (url === null || !/^https?:[^?#]*$/.test(url.href)) {
    throw new VmError('download-failed', 'MUSTER_IMAGE_MIRROR is not the HTTP or HTTPS URL of a folder', {
      hint: 'Use a URL such as https://mirror.example.org, or unset the variable.',
    })
  }
  return { ...source, folder: url.href.replace(/\/$/, '') + new URL(source.folder).pathname }
}

function buildOf({ folder, image, algorithm }: Source, hex: string): RemoteFile {
  // Ubuntu's extension suggests a raw image.
  return { url: `${folder}/${image}`, name: image.replace(/\.img$/, '.qcow2'), checksum: { algorithm, hex } }
}

async function findCached(host: Host, source: Source, record: string) {
  const latest = await readStoredFile(record, LATEST_FORMAT)
  if (latest === undefined) return undefined
  const path = cachePath(host, buildOf(source, latest.hex))
  return existsSync(path) ? { path, isFresh: Math.abs(host.clock.now() - latest.checkedAt) < MAX_AGE_MS } : undefined
}

/** @param hasFallback - whether an earlier build is cached, so that a user who is offline need not wait for retries */
async function downloadLatest(host: Host, source: Source, options: DownloadOptions, hasFallback: boolean) {
  const downloadBuild = async (hex: string) => ({ hex, path: await download(host, buildOf(source, hex), options) })
  const hex = await (hasFallback ? requestChecksum : fetchChecksum)(host, source, options.signal)
  try {
    return await downloadBuild(hex)
  } catch (error) {
    if (!(error instanceof VmError && error.code === 'checksum-mismatch')) throw error
    const newer = await fetchChecksum(host, source, options.signal)
    if (newer === hex) throw error
    options.report('A newer image was published during the download. Starting over.')
    return await downloadBuild(newer)
  }
}

function fetchChecksum(host: Host, source: Source, signal: AbortSignal): Promise<string> {
  return retry({ clock: host.clock, signal }, () => requestChecksum(host, source, signal))
}

async function requestChecksum(host: Host, source: Source, signal: AbortSignal): Promise<string> {
  const url = `${source.folder}/${source.checksums}`
  using response = await httpGet(host, url, 0, signal)
  let text = ''
  for await (const chunk of response.body) {
    text += chunk.toString('latin1')
    if (text.length > MAX_CHECKSUMS_BYTES) throw downloadFailed(url, 'it is too large for a list of checksums')
  }
  for (const [, hex, name] of text.matchAll(/^([0-9a-f]+) [ *](\S+)$/gm)) {
    if (name === source.image && hex?.length === HEX_LENGTHS[source.algorithm]) return hex
  }
  throw downloadFailed(url, `the response has no checksum for ${source.image}`, {
    hint: 'If this network has a sign-in page, open it in your browser first. Otherwise, use another image.',
  })
}
