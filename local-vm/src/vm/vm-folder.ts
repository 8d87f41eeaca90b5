import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { HYPERVISOR_NAMES } from '@muster/clouds/hypervisors/hypervisor.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { Usage } from '@muster/protocol/wire/machines/usage.ts'
import { VM_NAME } from '@muster/protocol/wire/orders/computers.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { isLocked, withFileLock } from '@muster/runtime/workstation/file-lock.ts'
import { OperationError } from '@muster/runtime/workstation/operation-error.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { type Static, Type } from 'typebox'
import type { VmDeps } from '../deps.ts'

/** A port on this computer's 127.0.0.1 that leads into a VM. */
export const PortForward = Type.Object({
  hostPort: Type.Integer(),
  /** `HOST:PORT` or the path of a socket, as seen from inside the VM. */
  target: Type.String(),
})
export type PortForward = Static<typeof PortForward>

/** Stored metadata of a local VM. */
export const VmRecord = Type.Object({
  version: Type.Literal(1),
  name: Type.String(),
  /** `new`: nobody has logged in yet, so it has no data. `booted`: its context is not fully applied. */
  stage: Type.Enum(['new', 'booted', 'ready']),
  /** The name of its context. */
  context: Type.String(),
  /** Tells contexts of the same name apart: the ID of a stored one, or the path of a file. */
  source: Type.String(),
  /** SHA-256 of the text that was last applied, fully or in part. */
  appliedDigest: Type.Optional(Type.String()),
  /** When that apply finished, as a paired VM last reported it. */
  appliedAt: Type.Optional(Type.String()),
  hypervisor: Type.Enum(HYPERVISOR_NAMES),
  /** The name of a stock image, or a file. */
  image: Type.String(),
  cpus: Type.Integer(),
  memoryMiB: Type.Integer(),
  diskGiB: Type.Integer(),
  hasWindow: Type.Boolean(),
  /** Set from its first start on. */
  sshPort: Type.Optional(Type.Integer()),
  /** The account that `ssh NAME` logs in to. */
  user: Type.String(),
  /** Real paths of the shared folders. */
  folders: Type.Array(Type.String()),
  /** The ports that the user chose. */
  ports: Type.Array(PortForward),
  /** As the VM reported it, and therefore untrusted. */
  usage: Usage,
  /** The ports that `usage` needs. They move if another program has them. */
  usagePorts: Type.Array(PortForward),
  /** URL of the coordinator that it is paired with, or will be. */
  server: Type.Optional(Type.String()),
  machineId: Type.Optional(Type.String()),
})
export type VmRecord = Static<typeof VmRecord>

/** A local VM. All its files are in its folder, except for its entry in the user's ssh configuration. */
export interface Vm {
  readonly folder: string
  readonly record: VmRecord
}

type Deps = Pick<VmDeps, 'environment'>

const RECORD = 'vm.json'
const FORMAT = storedFormat('local-vm/vm', VmRecord, {
  recovery: "Restore it from a backup, or move the VM's folder away and create a new VM. Its disk is in that folder.",
})

/** The folder of a VM, which need not exist. @throws {OperationError} usage - the name is invalid */
export function vmFolderOf(deps: Deps, name: string): string {
  if (VM_NAME.test(name)) return join(vmsFolder(deps), name)
  throw new OperationError('usage', `"${name}" is not a valid VM name`, {
    hint: 'Use up to 32 lowercase letters, digits and dashes, with no dash at the start or end.',
  })
}

/** Runs `work` while no other command changes the VM. */
export async function withVmLock<T>(deps: VmDeps, name: string, work: () => Promise<T>): Promise<T> {
  const folder = vmFolderOf(deps, name)
  if (isLocked(folder)) deps.emit({ type: 'note', message: `Waiting for another command that is working on ${name} …` })
  return await withFileLock(folder, work, deps.signal)
}

/** Saves a VM's metadata with some changes. */
export async function saveVm({ folder, record }: Vm, changes: Partial<VmRecord> = {}): Promise<Vm> {
  const changed = { ...record, ...changes }
  await writePrivateFile(join(folder, RECORD), changed)
  return { folder, record: changed }
}

/** Reads a VM's metadata; undefined if there is no such VM. */
export async function readVm(deps: Deps, name: string): Promise<Vm | undefined> {
  const folder = vmFolderOf(deps, name)
  const record = await readPrivateFile(join(folder, RECORD), FORMAT)
  return record && { folder, record }
}

/** Lists all local VMs, sorted by name. */
export async function listVms(deps: Deps): Promise<readonly Vm[]> {
  const names = await readdir(vmsFolder(deps)).catch((error: unknown) => {
    if (systemCode(error) === 'ENOENT') return []
    throw error
  })
  const own = names.filter((name) => VM_NAME.test(name)).sort(compareStrings)
  return (await Promise.all(own.map((name) => readVm(deps, name)))).filter((vm) => vm !== undefined)
}

/** @throws {OperationError} not-found */
export async function findVm(deps: Deps, name: string): Promise<Vm> {
  const found = await readVm(deps, name)
  if (found !== undefined) return found
  throw new OperationError('not-found', `There is no VM named "${name}" on this computer`, {
    hint: 'Run "muster vm list" to see local VMs.',
  })
}

function vmsFolder({ environment }: Deps): string {
  return join(environment.stateFolder, 'vms')
}
