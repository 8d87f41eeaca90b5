import { stat, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Type } from 'typebox'
import { CliError } from '../cli-error.ts'
import { readBytes } from '../text-file.ts'
import type { CliWorld } from '../world.ts'
import { createSeedImage } from './seed-image.ts'
import type { Vm } from './vm-folder.ts'
import { runVmProgram } from './vm-programs.ts'

/** What `qemu-img info` says of an image. */
const ImageInfo = Type.Object({ format: Type.String(), 'virtual-size': Type.Integer() })

const GIB = 2 ** 30
const WHERE =
  'Take an image for clouds with cloud-init, such as the "genericcloud" one of Debian or the "cloudimg" of Ubuntu, for x86-64.'

/** What the first boot of a virtual machine is told. */
export interface Seed {
  readonly userData: string
}

/** An image that a person has, as it is used. */
export interface BaseImage {
  readonly file: string
  readonly format: string
  readonly sizeBytes: number
}

/** Looks at an image file. @throws {CliError} bad-file - it is not there, or no image; vm-failed */
export async function openImage(world: CliWorld, path: string): Promise<BaseImage> {
  const file = resolve(path)
  const found = await stat(file).catch(() => undefined)
  if (found?.isFile() !== true) throw new CliError('bad-file', `There is no image ${path}`, { hint: WHERE })
  const said = await runVmProgram(world, 'qemu-img', ['info', '--output=json', file])
  const info = decodeJson(ImageInfo, said)
  // Everything that is no image is a "raw" one to it.
  const isSector = info !== undefined && (info.format !== 'raw' || (found.size > 0 && found.size % 512 === 0))
  if (!isSector) throw new CliError('bad-file', `${path} is not the image of a disk`, { hint: WHERE })
  return { file, format: info.format, sizeBytes: info['virtual-size'] }
}

/** Makes the disk of a virtual machine: what changes is written there, and the image stays as it is. */
export async function createDisk(world: CliWorld, { folder }: Vm, image: BaseImage, diskGiB: number): Promise<void> {
  const size = Math.max(image.sizeBytes, diskGiB * GIB)
  const from = ['-F', image.format, '-b', image.file]
  await runVmProgram(world, 'qemu-img', ['create', '-q', '-f', 'qcow2', ...from, join(folder, 'disk.qcow2'), `${size}`])
}

/** Makes a key for logging in, and the disk from which cloud-init takes it with the user-data. */
export async function createSeed(world: CliWorld, { folder, record }: Vm, { userData }: Seed): Promise<void> {
  const key = join(folder, 'key')
  await runVmProgram(world, 'ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', 'muster', '-f', key])
  const publicKey = new TextDecoder().decode(await readBytes(world.terminal, `${key}.pub`, 4096)).trim()
  const metaData = {
    'instance-id': Buffer.from(world.random.bytes(16)).toString('hex'),
    'local-hostname': record.name,
    'public-keys': [publicKey],
  }
  const image = createSeedImage('cidata', {
    'meta-data': JSON.stringify(metaData),
    'user-data': userData,
    // Images for clouds send root away, and each has another name for its first account.
    'vendor-data': '#cloud-config\ndisable_root: false\n',
  })
  await writeFile(join(folder, 'seed.iso'), image, { mode: 0o600 })
}
