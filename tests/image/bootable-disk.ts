import {
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { waitForFileLock } from '@muster/runtime/files/file-lock.ts'
import { cachedEntry, cacheFolder } from '../machine-cache.ts'
import { writeFiles } from '../trees/debootstrap.ts'
import { digestOf } from './recipe.ts'
import { runTool, runWithMounts } from './run-tool.ts'
import { type TestImageOptions, testImage } from './test-image.ts'

/** Offset of the file system. The boot loader comes before it. */
const START_BYTES = 2 ** 20
const DISK_BYTES = 2 * 2 ** 30
const SECTOR = 512
const GRUB = '/usr/lib/grub/i386-pc'
const LINUX = 0x83
/** Kernel options that save time under emulation, and tolerate a busy host. */
const EMULATION = 'mitigations=off nowatchdog norandmaps init_on_alloc=0 no_timer_check cryptomgr.notests'
/** Boot loader configuration: loads the kernel and initrd from the first partition. */
const MENU = `linux (hd0,msdos1)/vmlinuz root=LABEL=muster-root rw quiet ${EMULATION} console=tty0 console=ttyS0
initrd (hd0,msdos1)/initrd.img
boot
`

/** What Debian's cloud images have beyond the test image. The first lets cloud-init grow the root partition. */
const PACKAGES = ['cloud-guest-utils', 'sudo']

/**
 * Fills the partition. The initrd has only disk drivers, because unpacking is slow under emulation. As in Debian's
 * images, a locale is set, so that cloud-init generates none. The generic kernel sorts before the cloud kernel.
 */
const MAKE_FILE_SYSTEM = `mount -t overlay overlay -o "lowerdir=$1,upperdir=$2/upper,workdir=$2/work" "$2/merged"
cd "$2/merged"
version=$(ls usr/lib/modules | head -n 1)
echo MODULES=list > etc/initramfs-tools/conf.d/modules
echo RESUME=none > etc/initramfs-tools/conf.d/resume
printf '%s\\n' virtio_pci virtio_blk virtio_scsi ata_piix sd_mod crc32c_generic ext4 > etc/initramfs-tools/modules
echo LANG=C.UTF-8 > etc/default/locale
[ ! -e usr/bin/resolvectl ] || ln -sf ../run/systemd/resolve/resolv.conf etc/resolv.conf
touch etc/.updated var/.updated
mount -t proc proc proc
chroot . update-initramfs -c -k "$version"
umount proc
rm -f vmlinuz initrd.img
mv "boot/vmlinuz-$version" vmlinuz
mv "boot/initrd.img-$version" initrd.img
mkfs.ext4 -q -L muster-root -E offset=${START_BYTES} -d . "$3" ${(DISK_BYTES - START_BYTES) / 1024}k`

/** What a disk has besides the stock test image. Debian 13 needs a kernel among its packages. */
export interface DiskContents extends Pick<TestImageOptions, 'release' | 'installed'> {
  readonly files?: Readonly<Record<string, string>>
}

/**
 * Builds Debian like a real cloud image: a qcow2 file with a BIOS boot loader, an initrd, and a partition that
 * grows with the disk. Without systemd-resolved it has no name server, so lookups fail at once.
 *
 * @returns its path in the cache; do not modify the file
 */
export async function bootableDisk({ installed = [], files = {}, ...image }: DiskContents): Promise<string> {
  const { layers } = await testImage('stock', { ...image, installed: [...PACKAGES, ...installed] })
  const cache = join(cacheFolder(process.env, 'images'), 'disks')
  const name = { kind: 'bootable', digest: digestOf(...layers, MENU, MAKE_FILE_SYSTEM, JSON.stringify(files)) }
  mkdirSync(cache, { recursive: true })
  using _lock = await waitForFileLock(join(cache, 'lock'))
  return join(await cachedEntry(cache, name, (draft) => buildDisk(layers, files, draft)), 'disk.qcow2')
}

async function buildDisk(
  layers: readonly string[],
  files: Readonly<Record<string, string>>,
  draft: string,
): Promise<void> {
  const scratch = join(draft, 'scratch')
  for (const folder of ['upper', 'work', 'merged']) mkdirSync(join(scratch, folder), { recursive: true })
  writeFiles(join(scratch, 'upper'), files)
  const disk = join(scratch, 'disk.raw')
  writeFileSync(disk, '')
  truncateSync(disk, DISK_BYTES)
  await runWithMounts(MAKE_FILE_SYSTEM, [layers.join(':'), scratch, disk])
  await writeBootLoader(scratch, disk)
  await runTool('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', disk, join(draft, 'disk.qcow2')])
  rmSync(scratch, { recursive: true })
}

/** Writes the boot loader before the partition. The firmware loads the first sector, which loads the rest. */
async function writeBootLoader(draft: string, disk: string): Promise<void> {
  const [menu, core] = [join(draft, 'menu'), join(draft, 'core.img')]
  writeFileSync(menu, MENU)
  const modules = ['biosdisk', 'part_msdos', 'ext2', 'linux', 'boot']
  await runTool('grub-mkimage', ['-O', 'i386-pc', '-d', GRUB, '-p', '/', '-c', menu, '-o', core, ...modules])
  if (statSync(core).size > START_BYTES - SECTOR) throw new Error('the boot loader is too large')
  const first = Buffer.alloc(SECTOR)
  readFileSync(join(GRUB, 'boot.img')).copy(first)
  // Clear the partition table area, where boot.img has code for floppy disks.
  first.fill(0, 446, 510)
  first.writeUInt8(0x80, 446)
  first.writeUInt8(LINUX, 450)
  first.writeUInt32LE(START_BYTES / SECTOR, 454)
  first.writeUInt32LE((DISK_BYTES - START_BYTES) / SECTOR, 458)
  first.writeUInt16LE(0xaa55, 510)
  const file = openSync(disk, 'r+')
  writeSync(file, first, 0, SECTOR, 0)
  const loader = readFileSync(core)
  writeSync(file, loader, 0, loader.length, SECTOR)
  closeSync(file)
}
