import { mkdir, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { type Static, Type } from 'typebox'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { readPrivateFile, writePrivateFile } from '../files/private-file.ts'

/** Stored metadata of a local VM. */
export const VmRecord = Type.Object({
  version: Type.Literal(1),
  name: Type.String(),
  /** The context that the VM was created with, as the user typed it. */
  context: Type.String(),
  cpus: Type.Integer(),
  memoryMiB: Type.Integer(),
  /** Whether KVM is disabled. */
  isEmulated: Type.Boolean(),
  /** Kernel path, for images without a boot loader. */
  kernel: Type.Optional(Type.String()),
  /** Coordinator URL. It is set together with `machineId` once the VM is paired. */
  server: Type.Optional(Type.String()),
  machineId: Type.Optional(Type.String()),
})
export type VmRecord = Static<typeof VmRecord>

/** A local VM. All its files are in its folder. */
export interface Vm {
  readonly folder: string
  readonly record: VmRecord
}

const NAME = /^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/
/** Error codes for renaming onto a non-empty folder. */
const TAKEN: ReadonlySet<string> = new Set(['EEXIST', 'ENOTEMPTY'])
const RECORD = 'vm.json'
const REMEDY = "Delete the VM's folder and create a new VM."
/** Maximum length of a Unix socket path. */
const MAX_SOCKET_PATH = 107

/** Derives a VM name from a context reference. */
export function vmNameFor(context: string): string {
  const plain = context
    .replace(/^.*\/|@.*$/g, '')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
  return plain.slice(0, 32).replace(/^-+|-+$/g, '') || 'vm'
}

/**
 * Creates the private folder for a new VM.
 *
 * @throws {CliError} usage - the name is invalid or taken
 */
export async function createVmFolder(deps: CliDeps, record: VmRecord): Promise<Vm> {
  const { name } = record
  if (!NAME.test(name)) {
    const hint =
      'Use up to 32 lowercase letters, digits and dashes, with no dash at the start or end. Set the name with --name.'
    throw new CliError('usage', `"${name}" is not a valid VM name`, { hint })
  }
  const folder = join(vmsFolder(deps), name)
  if (Buffer.byteLength(join(folder, 'monitor')) > MAX_SOCKET_PATH) {
    throw new CliError('usage', `The path ${folder} is too long for a socket`, {
      hint: 'Set XDG_STATE_HOME to a shorter path.',
    })
  }
  // Build the folder under a temporary name, so that an interruption does not reserve the real one.
  const unfinished = join(vmsFolder(deps), `.${name}`)
  await rm(unfinished, { recursive: true, force: true })
  await mkdir(unfinished, { recursive: true, mode: 0o700 })
  await writeVm({ folder: unfinished, record })
  await rename(unfinished, folder).catch(async (error: unknown) => {
    await rm(unfinished, { recursive: true, force: true })
    if (!TAKEN.has(systemCode(error) ?? '')) throw error
    throw new CliError('usage', `A VM named "${name}" already exists`, {
      hint: `Choose another name with --name, or delete the existing VM: muster vm delete ${name}`,
    })
  })
  return { folder, record }
}

/** Saves a VM's metadata. */
export async function writeVm({ folder, record }: Vm): Promise<void> {
  await writePrivateFile(join(folder, RECORD), record)
}

/** Lists all local VMs, sorted by name. */
export async function listVms(deps: CliDeps): Promise<readonly Vm[]> {
  const names = await readdir(vmsFolder(deps)).catch((error: unknown) => {
    if (systemCode(error) === 'ENOENT') return []
    throw error
  })
  const read = async (name: string): Promise<readonly Vm[]> => {
    const folder = join(vmsFolder(deps), name)
    const record = await readPrivateFile(join(folder, RECORD), VmRecord, REMEDY)
    return record === undefined ? [] : [{ folder, record }]
  }
  const own = names.filter((name) => NAME.test(name)).sort(compareStrings)
  return (await Promise.all(own.map(read))).flat()
}

/** @throws {CliError} not-found */
export async function findVm(deps: CliDeps, name: string): Promise<Vm> {
  const found = (await listVms(deps)).find(({ record }) => record.name === name)
  if (found !== undefined) return found
  throw new CliError('not-found', `There is no VM named "${name}" on this computer`, {
    hint: 'Run "muster vm list" to see local VMs.',
  })
}

/** Deletes all files of a stopped VM. */
export async function removeVm({ folder }: Vm): Promise<void> {
  await rm(folder, { recursive: true, force: true })
}

function vmsFolder({ environment }: CliDeps): string {
  return join(environment.stateFolder, 'vms')
}
