import { mkdir, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { type Static, Type } from 'typebox'
import { CliError } from '../cli-error.ts'
import { readPrivateFile, writePrivateFile } from '../private-file.ts'
import type { CliWorld } from '../world.ts'

/** What is written down about a virtual machine of this computer. */
export const VmRecord = Type.Object({
  version: Type.Literal(1),
  name: Type.String(),
  /** Context that it was started with, as it was named. */
  context: Type.String(),
  cpus: Type.Integer(),
  memoryMiB: Type.Integer(),
  /** The processor's own help for virtual machines is not used. */
  isEmulated: Type.Boolean(),
  /** For disks without a boot loader. */
  kernel: Type.Optional(Type.String()),
  /** Coordinator, and id of the machine there, once it is paired. */
  server: Type.Optional(Type.String()),
  machineId: Type.Optional(Type.String()),
})
export type VmRecord = Static<typeof VmRecord>

/** A virtual machine of this computer; everything that belongs to it is in its folder. */
export interface Vm {
  readonly folder: string
  readonly record: VmRecord
}

const NAME = /^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/
/** What renaming a folder says when there is another one that is not empty. */
const TAKEN: ReadonlySet<string> = new Set(['EEXIST', 'ENOTEMPTY'])
const RECORD = 'vm.json'
const REMEDY = 'Remove its folder, and start another one.'
/** Longest path of a socket. */
const MAX_SOCKET_PATH = 107

/** A name for a virtual machine from that of a context. */
export function vmNameFor(context: string): string {
  const plain = context
    .replace(/^.*\/|@.*$/g, '')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
  return plain.slice(0, 32).replace(/^-+|-+$/g, '') || 'vm'
}

/**
 * Makes the folder of a new one, which nobody else can read.
 *
 * @throws {CliError} usage - the name is taken, or none
 */
export async function createVmFolder(world: CliWorld, record: VmRecord): Promise<Vm> {
  const { name } = record
  if (!NAME.test(name)) {
    const hint = 'It has up to 32 small letters, digits and inner dashes. Choose one with --name.'
    throw new CliError('usage', `"${name}" cannot be the name of a virtual machine`, { hint })
  }
  const folder = join(vmsFolder(world), name)
  if (Buffer.byteLength(join(folder, 'monitor')) > MAX_SOCKET_PATH) {
    throw new CliError('usage', `The path ${folder} is too long for a socket`, {
      hint: 'Name a shorter folder with XDG_STATE_HOME.',
    })
  }
  // Complete before it has its name: what is cut off here takes no name away.
  const unfinished = join(vmsFolder(world), `.${name}`)
  await rm(unfinished, { recursive: true, force: true })
  await mkdir(unfinished, { recursive: true, mode: 0o700 })
  await writeVm({ folder: unfinished, record })
  await rename(unfinished, folder).catch(async (error: unknown) => {
    await rm(unfinished, { recursive: true, force: true })
    if (!TAKEN.has(systemCode(error) ?? '')) throw error
    throw new CliError('usage', `There is a virtual machine "${name}" already`, {
      hint: `Choose another name with --name, or end that one: muster vm delete ${name}`,
    })
  })
  return { folder, record }
}

/** Replaces what is written down about it. */
export async function writeVm({ folder, record }: Vm): Promise<void> {
  await writePrivateFile(join(folder, RECORD), record)
}

/** All of this computer, by name. */
export async function listVms(world: CliWorld): Promise<readonly Vm[]> {
  const names = await readdir(vmsFolder(world)).catch((error: unknown) => {
    if (systemCode(error) === 'ENOENT') return []
    throw error
  })
  const read = async (name: string): Promise<readonly Vm[]> => {
    const folder = join(vmsFolder(world), name)
    const record = await readPrivateFile(join(folder, RECORD), VmRecord, REMEDY)
    return record === undefined ? [] : [{ folder, record }]
  }
  const own = names.filter((name) => NAME.test(name)).sort(compareStrings)
  return (await Promise.all(own.map(read))).flat()
}

/** @throws {CliError} not-found */
export async function findVm(world: CliWorld, name: string): Promise<Vm> {
  const found = (await listVms(world)).find(({ record }) => record.name === name)
  if (found !== undefined) return found
  throw new CliError('not-found', `There is no virtual machine "${name}" on this computer`, {
    hint: 'See them with "muster vm list".',
  })
}

/** Removes everything of one that is off. */
export async function removeVm({ folder }: Vm): Promise<void> {
  await rm(folder, { recursive: true, force: true })
}

function vmsFolder({ environment }: CliWorld): string {
  return join(environment.stateFolder, 'vms')
}
