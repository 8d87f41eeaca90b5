import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { isLoopback } from '@muster/protocol/api/pinned-url.ts'
import { quoteShell } from '@muster/protocol/encoding/shell-quote.ts'
import {
  APPLIANCE_FORMATS,
  type ApplianceFormat,
  type ApplianceImage,
} from '@muster/protocol/wire/releases/releases.ts'
import { namesIn, type OpenedFile, openRegular, readTextIfPresent } from '@muster/runtime/files/read-file.ts'
import { createSeedImage } from '@muster/runtime/files/seed-image.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { type Content, wholeFile } from './content.ts'

/** Where a VM in QEMU finds the loopback ports of its host. */
const HOST_BEHIND_NAT = '10.0.2.2'
/** Size of a tar block. */
const BLOCK = 512
/** The OVF descriptor is within this many bytes of the start of an OVA. */
const HEAD_BYTES = 16_384
/** The comment tags around the descriptor's lines for the seed; see image-hooks/appliance/muster.ovf. */
const SEED_TAGS = /<!--seed | seed-->/g

/** Lists the newest image of each format in the operator's folder. @throws system errors */
export async function listAppliance(folder: string | undefined): Promise<ApplianceImage[]> {
  const images: ApplianceImage[] = []
  for (const format of APPLIANCE_FORMATS) {
    const file = await openNewest(folder, format)
    await file?.handle.close()
    if (file !== undefined) images.push({ format, sizeBytes: file.sizeBytes })
  }
  return images
}

/**
 * Creates the NoCloud seed that points an image at this coordinator. It has no secret, and does not change the
 * coordinator or the release keys of a machine that already has a coordinator.
 *
 * @param folder - its `ca.pem`, if any, becomes a trusted certificate authority, and its `proxy.env` the proxy
 */
export async function createSeed(folder: string | undefined, url: string, releaseKeys: readonly string[]) {
  const trusted = folder === undefined ? null : await readAuthorities(folder)
  const proxy = folder === undefined ? [] : await readProxyLines(folder)
  const address = isLoopback(url) ? url.replace(new URL(url).hostname, HOST_BEHIND_NAT) : url
  const configure = [
    "grep -q '^ *coordinator *=' /etc/muster/agent.conf && exit",
    ...releaseKeys.map((key) => `grep -qe ${key} /etc/muster/release.keys || echo ${key} >>/etc/muster/release.keys`),
    ...proxy.map((line) => `echo ${quoteShell(line)} >>/etc/environment`),
    `echo ${quoteShell(`coordinator = ${address}`)} >>/etc/muster/agent.conf`,
  ]
  const config = {
    bootcmd: [['sh', '-c', configure.join('\n')]],
    ssh: { emit_keys_to_console: false },
    ...(trusted !== null && { ca_certs: { trusted } }),
  }
  return createSeedImage('cidata', {
    'meta-data': 'instance-id: muster-appliance\n',
    'user-data': '',
    'vendor-data': `#cloud-config\n${JSON.stringify(config)}\n`,
  })
}

/**
 * Opens an image for download. The OVA gets the seed as a CD while it is sent, so the disk is stored only once.
 *
 * @throws {ApiError} release-broken - the OVA is incomplete or not Muster's
 */
export async function openAppliance(
  folder: string | undefined,
  format: ApplianceFormat,
  seed: Uint8Array,
): Promise<Content | undefined> {
  const file = await openNewest(folder, format)
  if (file === undefined) return undefined
  try {
    const { mtimeMs } = await file.handle.stat()
    const etag = createHash('sha256').update(`${file.sizeBytes} ${mtimeMs}`).update(seed).digest('hex')
    return { ...wholeFile(file, etag), ...(format === 'ova' && { parts: await partsWithSeed(file, seed) }) }
  } catch (error) {
    await file.handle.close()
    throw error
  }
}

/** Returns only certificates, in case the file also has a private key. @throws {ApiError} release-broken */
export async function readAuthorities(folder: string): Promise<readonly string[] | null> {
  const text = await readTextIfPresent(join(folder, 'ca.pem')).catch(() => undefined)
  const certificates = text?.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? null
  if (certificates !== null || text === '') return certificates
  throw new ApiError(
    'release-broken',
    'The operator’s ca.pem is unreadable, is not UTF-8, or has no certificate in PEM format.',
  )
}

/** Anyone can download the seed, so a proxy with a password is refused. @throws {ApiError} release-broken */
async function readProxyLines(folder: string): Promise<readonly string[]> {
  const text = await readTextIfPresent(join(folder, 'proxy.env')).catch(() => undefined)
  const lines = text
    ?.split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
  if (lines?.every((line) => /^(?:https?|no)_proxy=[^\s@]*$/i.test(line)) === true) return lines
  const rule = 'It may only set http_proxy, https_proxy and no_proxy, without a password.'
  throw new ApiError('release-broken', `The operator’s proxy.env is unreadable, not UTF-8, or invalid. ${rule}`)
}

/** Opens an image as it is stored. The caller must close it. */
export async function openNewest(folder: string | undefined, format: ApplianceFormat): Promise<OpenedFile | undefined> {
  if (folder === undefined) return undefined
  const names = (await namesIn(folder)).filter((name) => /^muster-appliance-\d/.test(name) && name.endsWith(format))
  const newest = names.sort(new Intl.Collator('en', { numeric: true }).compare).at(-1)
  return newest === undefined ? undefined : await openRegular(join(folder, newest))
}

async function partsWithSeed({ handle, sizeBytes }: OpenedFile, seed: Uint8Array): Promise<Content['parts']> {
  const { buffer } = await handle.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0)
  const diskStart = endOfEntry(buffer, 0)
  const diskEnd = endOfEntry(buffer, diskStart)
  const descriptor = buffer.toString('latin1', 0, diskStart)
  if (diskEnd + 2 * BLOCK !== sizeBytes || descriptor.search(SEED_TAGS) < 0)
    throw new ApiError('release-broken', 'The OVA is incomplete. The operator must copy it from the release again.')
  // Spaces keep the descriptor's size, and so its tar header.
  const uncommented = descriptor.replaceAll(SEED_TAGS, (tag) => ' '.repeat(tag.length))
  return [
    Buffer.from(uncommented, 'latin1'),
    { offset: diskStart, length: diskEnd - diskStart },
    Buffer.concat([renamedHeader(buffer, 'seed.iso', seed.length), seed, Buffer.alloc(2 * BLOCK)]),
  ]
}

/** Offsets of the fields in a ustar header (POSIX.1-2017, pax). Numbers are octal text. */
const HEADER = { mode: 100, size: 124, checksum: 148 }

/** Returns the offset after the entry whose header is at `start`; NaN if there is no header. */
function endOfEntry(archive: Buffer, start: number): number {
  const size = Number.parseInt(archive.toString('latin1', start + HEADER.size, start + HEADER.size + 11), 8)
  return start + BLOCK + Math.ceil(size / BLOCK) * BLOCK
}

/** Copies an archive's first header for another file. */
function renamedHeader(archive: Buffer, name: string, size: number): Buffer {
  const header = Buffer.from(archive.subarray(0, BLOCK)).fill(0, 0, HEADER.mode)
  header.write(name)
  header.write(size.toString(8).padStart(11, '0'), HEADER.size)
  header.write(' '.repeat(8), HEADER.checksum)
  const sum = header.reduce((total, byte) => total + byte, 0)
  header.write(`${sum.toString(8).padStart(6, '0')}\0`, HEADER.checksum)
  return header
}
