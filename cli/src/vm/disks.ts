import { stat, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { createSeedImage } from '@muster/clouds/hypervisors/seed-image.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Type } from 'typebox'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { readBytes } from '../files/text-file.ts'
import type { Vm } from './vm-folder.ts'
import { runVmProgram } from './vm-programs.ts'

/** Output of `qemu-img info`. */
const ImageInfo = Type.Object({ format: Type.String(), 'virtual-size': Type.Integer() })

const GIB = 2 ** 30
const WHERE = 'Use an x86-64 cloud image with cloud-init, such as Debian\'s "genericcloud" or Ubuntu\'s "cloudimg".'

/** The cloud-init data for a VM's first boot. */
export interface Seed {
  readonly userData: string
}

/** The user's disk image, used as a read-only backing file. */
export interface BaseImage {
  readonly file: string
  readonly format: string
  readonly sizeBytes: number
}

/** Inspects an image file. @throws {CliError} bad-file - the file is missing or not an image; vm-failed */
export async function openImage(deps: CliDeps, path: string): Promise<BaseImage> {
  const file = resolve(path)
  const found = await stat(file).catch(() => undefined)
  if (found?.isFile() !== true) throw new CliError('bad-file', `Image not found: ${path}`, { hint: WHERE })
  const output = await runVmProgram(deps, 'qemu-img', ['info', '--output=json', file])
  const info = decodeJson(ImageInfo, output)
  // qemu-img reports any unrecognized file as "raw".
  const isSector = info !== undefined && (info.format !== 'raw' || (found.size > 0 && found.size % 512 === 0))
  if (!isSector) throw new CliError('bad-file', `${path} is not a disk image`, { hint: WHERE })
  return { file, format: info.format, sizeBytes: info['virtual-size'] }
}

/** Creates the VM's copy-on-write disk. The base image is not modified. */
export async function createDisk(deps: CliDeps, { folder }: Vm, image: BaseImage, diskGiB: number): Promise<void> {
  const size = Math.max(image.sizeBytes, diskGiB * GIB)
  const from = ['-F', image.format, '-b', image.file]
  await runVmProgram(deps, 'qemu-img', ['create', '-q', '-f', 'qcow2', ...from, join(folder, 'disk.qcow2'), `${size}`])
}

/** Generates an SSH key and the cloud-init seed disk that carries it along with the user-data. */
export async function createSeed(deps: CliDeps, { folder, record }: Vm, { userData }: Seed): Promise<void> {
  const key = join(folder, 'key')
  await runVmProgram(deps, 'ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', 'muster', '-f', key])
  const publicKey = new TextDecoder().decode(await readBytes(deps.terminal, `${key}.pub`, 4096)).trim()
  const metaData = {
    'instance-id': Buffer.from(deps.random.bytes(16)).toString('hex'),
    'local-hostname': record.name,
    'public-keys': [publicKey],
  }
  const image = createSeedImage('cidata', {
    'meta-data': JSON.stringify(metaData),
    'user-data': userData,
    // Cloud images disable root logins, and their default usernames differ.
    'vendor-data': '#cloud-config\ndisable_root: false\n',
  })
  await writeFile(join(folder, 'seed.iso'), image, { mode: 0o600 })
}
