import { mkdir, readdir, readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { isRunning, type ProcessIdentity } from '@muster/runtime/process/process-identity.ts'
import { readProgram } from '@muster/runtime/process/run-program.ts'
import {
  killProcess,
  loopbackAddressOf,
  readConsole,
  startAgent,
  writeMachineRoot,
} from '@muster/runtime/process/simulated-machine.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import type { Cloud, CreateRequest, Instance, InstanceTags } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { isInstanceName } from '../../cloud/instance-name.ts'
import { type PowerAction, powerOperations } from '../../cloud/power.ts'
import { createFolderVolumes } from './folder-volumes.ts'

const LOOKUP_TIMEOUT_MS = 60_000

/** Settings of `createProcessCloud`. */
export interface ProcessCloudSettings {
  /** Parent of all machine folders. */
  readonly folder: string
  /** The `muster-agent` executable that simulates a machine. */
  readonly agentProgram: string
  readonly maxInstances: number | undefined
  /** The size that the flavor reports. */
  readonly cpus?: number | undefined
  readonly memoryMiB?: number | undefined
  /** Of one machine, per hour. */
  readonly price?: Price | undefined
}

/** Content of `instance.json` in a machine's folder. If the file is missing, creation never completed. */
interface InstanceFile {
  readonly tags: InstanceTags
  readonly createdAt: number
  /** The machine's own loopback address. */
  readonly address: string
  readonly keepsDisk: boolean
  /** Undefined while the machine is stopped. */
  readonly process?: ProcessIdentity | undefined
}

const INSTANCE_FILE = 'instance.json'
const FORMAT = storedFormat(
  'process-cloud/instance',
  Type.Unsafe<InstanceFile>(
    Type.Object({
      tags: Type.Object({}),
      createdAt: Type.Number(),
      address: Type.String(),
      keepsDisk: Type.Boolean(),
      process: Type.Optional(Type.Object({ pid: Type.Integer(), startTicks: Type.String() })),
    }),
  ),
  {
    recovery: 'Stop the simulated machine, and move its folder away.',
  },
)
const FLAVOR = 'process'
const IMAGE = 'this-computer'
/** Default memory of the flavor: about what a VM agent uses as a cluster member. */
const MEMORY_MIB = 128

/**
 * A driver whose machines are VM agent processes on this host, each with its own root folder and loopback address. It
 * needs no privileges, and the machines outlive the cloud agent. The folder name acts as a lock, which makes creates
 * idempotent.
 */
export function createProcessCloud(settings: ProcessCloudSettings, clock: Clock): Cloud {
  const folderOf = (id: string) => join(settings.folder, id)
  const list = async () => {
    const names = await readdir(settings.folder).catch(() => [])
    const found = await Promise.all(names.filter(isInstanceName).map((id) => readInstance(folderOf(id), id)))
    return found.filter((instance) => instance !== undefined)
  }
  const get = async (id: string) => (isInstanceName(id) ? readInstance(folderOf(id), id) : undefined)
  const { volumes, detachAll } = createFolderVolumes(
    settings.folder,
    async (id) => (await get(id)) !== undefined,
    clock,
  )
  const remove = async (id: string) => {
    await detachAll(id)
    await removeFolder(folderOf(id))
  }
  return {
    traits: { maxUserDataBytes: 1024 * 1024, isCreateRepeatable: true, hasConsoles: true, hasSpot: false },
    volumes,
    account: async () => ({ id: settings.folder, region: undefined }),
    async catalog() {
      await requireProgram(settings.agentProgram, clock)
      const { length } = await list()
      const remaining = settings.maxInstances === undefined ? undefined : Math.max(0, settings.maxInstances - length)
      const size = { cpus: settings.cpus ?? 1, memoryMiB: settings.memoryMiB ?? MEMORY_MIB, diskGiB: undefined }
      return {
        flavors: [{ id: FLAVOR, name: FLAVOR, ...size, tags: [], price: settings.price }],
        images: [{ id: IMAGE, name: IMAGE, tags: [], minDiskGiB: undefined, minMemoryMiB: undefined }],
        quota: { instances: remaining, cpus: undefined, memoryMiB: undefined },
      }
    },
    checkSettings: async () => [],
    async create(request, signal) {
      const id = request.tags.name
      if (request.image !== IMAGE) throw new CloudError('invalid', `There is no image ${request.image}`)
      if (request.flavor !== FLAVOR) throw new CloudError('invalid', `There is no flavor ${request.flavor}`)
      const otherInstances = (await list()).filter((instance) => instance.id !== id)
      if (otherInstances.length >= (settings.maxInstances ?? Infinity)) {
        throw new CloudError('quota', `This host is limited to ${settings.maxInstances} machines`)
      }
      signal.throwIfAborted()
      await createInstance(folderOf(id), request, settings, clock)
      return id
    },
    find: async ({ name }) => [await get(name)].filter((instance) => instance !== undefined),
    get,
    ...powerOperations({ get, send: (action, { id }) => changePower(folderOf(id), action, settings, clock) }),
    list,
    async delete(id) {
      const record = isInstanceName(id) ? await readInstanceFile(folderOf(id)) : undefined
      if (record?.process !== undefined) await powerOff(record.process, clock)
      if (isInstanceName(id)) await remove(id)
    },
    // Also cleans up a half-created folder, which `list` does not show.
    release: ({ name }) => remove(name),
    console: (id) => readConsole(folderOf(id)),
  }
}

/** Idempotent: a second call completes whatever an interrupted one left unfinished. */
async function createInstance(
  folder: string,
  request: CreateRequest,
  { agentProgram }: ProcessCloudSettings,
  clock: Clock,
): Promise<void> {
  const previous = await readInstanceFile(folder)
  if (previous?.process !== undefined) return
  const { tags, userData, keepsDisk = false } = request
  await mkdir(folder, { recursive: true, mode: 0o700 })
  await writeMachineRoot(join(folder, 'root'), { name: tags.name, userData })
  const record = { tags, createdAt: clock.now(), address: loopbackAddressOf(tags.name), keepsDisk }
  await replaceFile(join(folder, INSTANCE_FILE), JSON.stringify(record))
  await boot(folder, record, agentProgram)
}

async function changePower(folder: string, action: PowerAction, { agentProgram }: ProcessCloudSettings, clock: Clock) {
  const record = await readInstanceFile(folder)
  if (record === undefined) return
  if (record.process !== undefined) await powerOff(record.process, clock)
  if (action === 'stop')
    await replaceFile(join(folder, INSTANCE_FILE), JSON.stringify({ ...record, process: undefined }))
  else await boot(folder, record, agentProgram)
}

async function boot(folder: string, record: InstanceFile, agentProgram: string): Promise<void> {
  const saveProcess = (process: ProcessIdentity) =>
    replaceFile(join(folder, INSTANCE_FILE), JSON.stringify({ ...record, process }))
  if (!(await startAgent(agentProgram, { folder, address: record.address, saveProcess })))
    throw programNotFoundError(agentProgram)
}

async function powerOff(process: ProcessIdentity, clock: Clock): Promise<void> {
  if (!(await killProcess(process, clock))) throw new CloudError('unavailable', `Process ${process.pid} did not exit`)
}

/** Checks that the VM agent's executable exists. @throws {CloudError} invalid - it does not */
async function requireProgram(program: string, clock: Clock): Promise<void> {
  const argv = ['/bin/sh', '-c', 'command -v "$1"', 'sh', program] as const
  await readProgram({ argv, env: 'inherited', directory: '.', clock, timeoutMs: LOOKUP_TIMEOUT_MS }).catch((cause) => {
    throw programNotFoundError(program, cause)
  })
}

function programNotFoundError(program: string, cause?: unknown): CloudError {
  return new CloudError('invalid', `${program}, which simulates the machines, was not found or cannot be started`, {
    ...(cause === undefined ? {} : { cause }),
    hint: 'Set "agent_program" in the [process] section to the path of muster-agent.',
  })
}

async function readInstance(folder: string, id: string): Promise<Instance | undefined> {
  const record = await readInstanceFile(folder)
  if (record === undefined) return undefined
  const { tags, createdAt, address, process, keepsDisk } = record
  const common = { id, tags, createdAt, addresses: [address] }
  if (process === undefined) return { ...common, state: 'stopped', failure: undefined }
  if (await isRunning(process)) return { ...common, state: 'running', failure: undefined }
  // The process exits when the machine powers off.
  if (keepsDisk) return { ...common, state: 'stopped', failure: undefined }
  return {
    ...common,
    state: 'failed',
    failure: { code: 'unavailable', message: "the machine's process has exited" },
  }
}

async function readInstanceFile(folder: string): Promise<InstanceFile | undefined> {
  const text = await readFile(join(folder, INSTANCE_FILE), 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return undefined
    throw error
  })
  return decodeStored(FORMAT, text, join(folder, INSTANCE_FILE))
}

/** Deletes `instance.json` first, so that a half-deleted folder no longer counts as a machine. */
async function removeFolder(folder: string): Promise<void> {
  const removed = `${folder}.removed`
  try {
    await rm(join(folder, INSTANCE_FILE), { force: true })
    await rm(removed, { recursive: true, force: true })
    await rename(folder, removed).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error
    })
    await rm(removed, { recursive: true, force: true })
  } catch (cause) {
    throw new CloudError('unavailable', `Cannot delete the machine's folder: ${messageOf(cause)}`, { cause })
  }
}
