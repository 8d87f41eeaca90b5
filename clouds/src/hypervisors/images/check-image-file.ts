import { type FileHandle, open, stat } from 'node:fs/promises'
import { basename } from 'node:path'
import { constants, inflateRawSync } from 'node:zlib'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { type Host, VmError } from '../hypervisor.ts'

type Architecture = Host['architecture']

const SECTOR = 512
/** How much of a disk is read: enough for a partition table, and for the signature of a CD. */
const HEAD_BYTES = 65_536
const IMAGE_HINT = 'Use a cloud image in qcow2 or raw format, or a stock image such as debian-13.'
const CONVERT_HINT = 'Convert it first: qemu-img convert -O qcow2 FILE image.qcow2'
const UNPACK_HINT = 'Unpack it first.'

/** Files that are easily mistaken for a usable image. */
const OTHER_FORMATS = [
  { offset: 0, magic: '\xfd7zXZ', kind: 'an xz archive', hint: UNPACK_HINT },
  { offset: 0, magic: '\x1f\x8b', kind: 'a gzip archive', hint: UNPACK_HINT },
  { offset: 0, magic: 'PK\x03\x04', kind: 'a zip archive', hint: UNPACK_HINT },
  { offset: 257, magic: 'ustar', kind: 'a tar or OVA archive', hint: UNPACK_HINT },
  { offset: 0, magic: 'KDMV', kind: 'a VMDK disk', hint: CONVERT_HINT },
  { offset: 0, magic: 'conectix', kind: 'a VHD disk', hint: CONVERT_HINT },
  { offset: 0, magic: 'vhdxfile', kind: 'a VHDX disk', hint: CONVERT_HINT },
  { offset: 64, magic: '\x7f\x10\xda\xbe', kind: 'a VDI disk', hint: CONVERT_HINT },
  { offset: 32_769, magic: 'CD001', kind: 'a CD image', hint: IMAGE_HINT },
]

/** `rootType` is the GPT type of a root partition (Discoverable Partitions Specification), in the disk's byte order. */
const ARCHITECTURES = {
  x64: { title: 'x86-64', fileName: /amd64|x86[_-]64/i, rootType: 'e3bc684fcde8b14d96e7fbcaf984b709' },
  arm64: { title: 'arm64', fileName: /arm64|aarch64/i, rootType: '45b021b9f01dc341af444c6f280d3fae' },
}

/** Offsets of header fields, from QEMU's docs/interop/qcow2. */
const QCOW2 = { version: 4, backingFile: 8, clusterBits: 20, encryption: 32, l1Table: 40, incompatibleFeatures: 72 }
const EXTERNAL_DATA_FILE = 1n << 2n
const COMPRESSED_CLUSTER = 1n << 62n
const CLUSTER_OFFSET = 0x00ff_ffff_ffff_fe00n

/**
 * Checks that a file is a self-contained qcow2 or raw disk image. Its architecture is taken from the type of its root
 * partition, or else from its name; an image that shows neither is accepted.
 *
 * @throws {VmError} bad-image
 */
export async function checkImageFile(path: string, architecture: Architecture): Promise<void> {
  const head = await readDiskHead(path).catch((error: unknown) => {
    if (error instanceof VmError || systemCode(error) === undefined) throw error
    throw badImage(`Cannot read ${path} (${systemCode(error)})`, 'Check its permissions.')
  })
  const all = Object.values(ARCHITECTURES)
  const table = head.subarray(2 * SECTOR, 34 * SECTOR)
  const byPartition = all.filter(({ rootType }) => table.includes(rootType, 0, 'hex'))
  const found = byPartition.length > 0 ? byPartition : all.filter(({ fileName }) => fileName.test(basename(path)))
  const own = ARCHITECTURES[architecture]
  if (found[0] === undefined || found.includes(own)) return
  throw badImage(
    `${path} is an image for ${found[0].title}, but this computer is ${own.title}`,
    `Use the ${own.title} version of the image, or a stock image such as debian-13.`,
  )
}

/** Returns the first bytes of the disk as a VM sees them. */
async function readDiskHead(path: string): Promise<Buffer> {
  const stats = await stat(path)
  if (!stats.isFile()) throw badImage(`${path} is not a file`)
  await using file = await open(path, 'r')
  const head = await readAt(file, 0n, HEAD_BYTES)
  const has = (offset: number, magic: string) => head.toString('latin1', offset, offset + magic.length) === magic
  if (has(0, 'QFI\xfb')) {
    checkQcow2Header(path, head, stats.size)
    return await readFirstCluster(file, head)
  }
  const other = OTHER_FORMATS.find(({ offset, magic }) => has(offset, magic))
  if (other !== undefined) throw badImage(`${path} is ${other.kind}, not a qcow2 or raw disk image`, other.hint)
  if (!has(SECTOR - 2, '\x55\xaa') || stats.size % SECTOR !== 0) throw badImage(`${path} is not a disk image`)
  return head
}

function checkQcow2Header(path: string, header: Buffer, fileBytes: number): void {
  const version = header.readUInt32BE(QCOW2.version)
  const clusterBits = header.readUInt32BE(QCOW2.clusterBits)
  if (version < 2 || clusterBits < 9 || clusterBits > 21 || header.readBigUInt64BE(QCOW2.l1Table) >= fileBytes)
    throw badImage(`${path} is damaged or incomplete`, 'Download it again.')
  const features = version > 2 ? header.readBigUInt64BE(QCOW2.incompatibleFeatures) : 0n
  // Either can name any of the user's files, which the VM could then read.
  if (header.readBigUInt64BE(QCOW2.backingFile) !== 0n || (features & EXTERNAL_DATA_FILE) !== 0n) {
    const hint = 'If you trust it, make a self-contained copy: qemu-img convert -O qcow2 FILE image.qcow2'
    throw badImage(`${path} depends on a backing file`, hint)
  }
  if (header.readUInt32BE(QCOW2.encryption) !== 0) throw badImage(`${path} is encrypted`)
}

/** Returns nothing if the cluster is unallocated, or is compressed other than with deflate. */
async function readFirstCluster(file: FileHandle, header: Buffer): Promise<Buffer> {
  const firstEntry = async (table: bigint) => (table === 0n ? 0n : (await readAt(file, table, 8)).readBigUInt64BE())
  const clusterBits = header.readUInt32BE(QCOW2.clusterBits)
  const clusterBytes = 2 ** clusterBits
  const l2Table = (await firstEntry(header.readBigUInt64BE(QCOW2.l1Table))) & CLUSTER_OFFSET
  const entry = await firstEntry(l2Table)
  if ((entry & COMPRESSED_CLUSTER) === 0n) {
    const offset = entry & CLUSTER_OFFSET
    return await readAt(file, offset, offset === 0n ? 0 : clusterBytes)
  }
  const offsetBits = 62 - (clusterBits - 8)
  const compressed = await readAt(file, BigInt.asUintN(offsetBits, entry), clusterBytes)
  try {
    return inflateRawSync(compressed, { maxOutputLength: clusterBytes, finishFlush: constants.Z_SYNC_FLUSH })
  } catch {
    return Buffer.alloc(0)
  }
}

/** Bytes beyond the end of the file are zero. */
async function readAt(file: FileHandle, offset: bigint, length: number): Promise<Buffer> {
  const position = Math.min(Number(offset), Number.MAX_SAFE_INTEGER)
  return (await file.read(Buffer.alloc(length), 0, length, position)).buffer
}

function badImage(message: string, hint = IMAGE_HINT): VmError {
  return new VmError('bad-image', message, { hint })
}
