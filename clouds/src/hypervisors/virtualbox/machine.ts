import { createHash } from 'node:crypto'
import { copyFile, link, open, rm, stat, truncate } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { CONSOLE_FILE, type DiskSpec, type Host, SEED_FILE } from '../hypervisor.ts'
import type { RunVBoxManage } from './vbox-manage.ts'

/** VirtualBox creates no smaller disk. */
const MIN_DISK_BYTES = 2 ** 20
const QCOW2_SIZE_OFFSET = 24

const PLATFORMS = {
  x64: { create: ['--ostype', 'Debian_64'], modify: ['--ioapic', 'on', '--graphicscontroller', 'vmsvga'] },
  arm64: {
    create: ['--platform-architecture', 'arm', '--ostype', 'Debian_arm64'],
    modify: ['--firmware', 'efi', '--graphicscontroller', 'qemuramfb', '--keyboard', 'usb'],
  },
}

/** A VM in VirtualBox's registry, which also has the user's other VMs. */
export interface VirtualBoxMachine {
  readonly uuid: string
  readonly name: string
  /** The subfolder of the VM's folder that has its settings and disks. */
  readonly home: string
}

/** Derives a VM's identity from its folder, so that its registration can be found even if the folder is gone. */
export function machineOf(folder: string): VirtualBoxMachine {
  const hash = createHash('sha256').update(resolve(folder)).digest('hex')
  const name = `muster-${basename(folder)
    .replaceAll(/[^\w-]/g, '-')
    .slice(0, 40)}-${hash.slice(0, 8)}`
  const uuid = hash.replace(/^(.{8})(.{4})(.{3})(.{3})(.{12}).*/, '$1-$2-8$3-8$4-$5')
  return { uuid, name, home: resolve(folder, name) }
}

/** Returns the machine's `VMState`, or `unregistered`, or `inaccessible` if its settings file is gone. */
export async function stateOf(run: RunVBoxManage, { uuid }: VirtualBoxMachine): Promise<string> {
  try {
    return /^VMState="(.*)"/m.exec(await run('showvminfo', uuid, '--machinereadable'))?.[1] ?? 'unknown'
  } catch (error) {
    const machines = await run('list', 'vms')
    if (!machines.includes(`{${uuid}}`)) return 'unregistered'
    if (machines.includes(`>" {${uuid}}`)) return 'inaccessible'
    throw error
  }
}

/** Creates and registers a machine with its disks. */
export async function createMachine(
  run: RunVBoxManage,
  machine: VirtualBoxMachine,
  architecture: Host['architecture'],
  disk: DiskSpec,
): Promise<void> {
  const { uuid, name, home } = machine
  const folder = dirname(home)
  const platform = PLATFORMS[architecture]
  await run('createvm', '--name', name, '--uuid', uuid, '--basefolder', folder, ...platform.create, '--register')
  const settings = [
    platform.modify,
    ['--boot1', 'disk', '--boot2', 'none', '--boot3', 'none', '--rtc-use-utc', 'on'],
    ['--vram', '32', '--usb-xhci', 'on', '--mouse', 'usbtablet'],
    ['--nic1', 'nat', '--nic-type1', 'virtio', '--nat-localhostreachable1', 'on'],
    ['--uart1', '0x3F8', '4', '--uart-mode1', 'file', join(folder, CONSOLE_FILE)],
  ]
  await run('modifyvm', uuid, ...settings.flat())
  // Closing the window leaves the VM running.
  await run('setextradata', uuid, 'GUI/DefaultCloseAction', 'Detach')
  // Cloud kernels have no SATA driver.
  await run('storagectl', uuid, '--name', 'disks', '--add', 'virtio-scsi', '--portcount', '2', '--bootable', 'on')
  const disks = [await importImage(run, home, disk), await importSeed(run, home)]
  for (const [port, file] of disks.entries()) {
    await run('storageattach', uuid, '--storagectl', 'disks', '--port', `${port}`, '--type', 'hdd', '--medium', file)
  }
}

/** Removes a stopped machine and its disks from the registry. It deletes no file, such as a disk that the user attached. */
export async function unregisterMachine(run: RunVBoxManage, machine: VirtualBoxMachine): Promise<void> {
  if ((await stateOf(run, machine)) !== 'unregistered') await run('unregistervm', machine.uuid)
  // Disks that were never attached stay registered, and would clash with new ones at the same path.
  for (const entry of (await run('list', 'hdds')).split(/\r?\n\r?\n/)) {
    const uuid = /^UUID: +(\S+)/m.exec(entry)?.[1]
    if (uuid !== undefined && entry.includes(machine.name)) await run('closemedium', 'disk', uuid)
  }
}

async function importImage(run: RunVBoxManage, home: string, { image, sizeGiB }: DiskSpec): Promise<string> {
  const disk = join(home, 'disk.vdi')
  const { isQcow2, sizeBytes } = await inspectImage(image)
  if (isQcow2) {
    // Cloning registers and locks the source by its path, so each VM uses a path of its own.
    const source = join(home, 'image.qcow2')
    await link(image, source).catch(() => copyFile(image, source))
    await run('clonemedium', 'disk', source, disk, '--format', 'VDI')
    await run('closemedium', 'disk', source)
    await rm(source)
  } else {
    await run('convertfromraw', image, disk, '--format', 'VDI')
  }
  const desiredBytes = sizeGiB * 2 ** 30
  if (desiredBytes > sizeBytes) await run('modifymedium', 'disk', disk, '--resizebyte', `${desiredBytes}`)
  return disk
}

/** The seed becomes a hard disk, because a CD drive may appear after cloud-init has looked for it (cloud-init#3897). */
async function importSeed(run: RunVBoxManage, home: string): Promise<string> {
  const seed = join(dirname(home), SEED_FILE)
  const disk = join(home, 'seed.vdi')
  if ((await stat(seed)).size < MIN_DISK_BYTES) await truncate(seed, MIN_DISK_BYTES)
  await run('convertfromraw', seed, disk, '--format', 'VDI')
  return disk
}

async function inspectImage(image: string): Promise<{ readonly isQcow2: boolean; readonly sizeBytes: number }> {
  await using file = await open(image)
  const { buffer } = await file.read({ buffer: Buffer.alloc(32) })
  const isQcow2 = buffer.toString('latin1', 0, 4) === 'QFI\xfb'
  return { isQcow2, sizeBytes: isQcow2 ? Number(buffer.readBigUInt64BE(QCOW2_SIZE_OFFSET)) : (await file.stat()).size }
}
