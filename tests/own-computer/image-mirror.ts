import { createHash } from 'node:crypto'
import { createReadStream, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { bootableDisk } from '../image/bootable-disk.ts'
import type { Mirror } from '../image/mirror.ts'

/** Paths on cloud.debian.org. Both serve Debian 12, the only test image with a kernel. */
const IMAGES = [
  'images/cloud/bookworm/latest/debian-12-generic-amd64.qcow2',
  'images/cloud/trixie/latest/debian-13-generic-amd64.qcow2',
]

/** `stall` stops a download halfway, and `corrupt` changes one of its bytes. */
export type DownloadFault = 'none' | 'stall' | 'corrupt'

/** Adds the stock images and their checksums to a mirror. */
export async function publishImages({ folder }: Mirror, hasGraphics = false): Promise<void> {
  // The smaller cloud kernel has no graphics or USB drivers.
  const disk = await bootableDisk({ installed: hasGraphics ? ['linux-image-amd64'] : [] })
  const hash = createHash('sha512')
  for await (const chunk of createReadStream(disk)) hash.update(chunk)
  const checksum = hash.digest('hex')
  for (const image of IMAGES) {
    mkdirSync(join(folder, dirname(image)), { recursive: true })
    symlinkSync(disk, join(folder, image))
    writeFileSync(join(folder, dirname(image), 'SHA512SUMS'), `${checksum}  ${basename(image)}\n`)
  }
}

/** Sets what goes wrong with later requests for an image. */
export function setDownloadFault({ folder }: Mirror, fault: DownloadFault): void {
  for (const image of IMAGES) writeFileSync(join(folder, `${image}.fault`), fault)
}
