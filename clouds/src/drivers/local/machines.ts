import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { createKeyedMutex, createMutex } from '@muster/runtime/async/mutex.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { createSeedImage } from '@muster/runtime/files/seed-image.ts'
import { findFreePort } from '@muster/runtime/http/free-port.ts'
import type { CreateRequest, Instance, InstanceState } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { PowerAction } from '../../cloud/power.ts'
import { type Host, SEED_FILE, VmError } from '../../hypervisors/hypervisor.ts'
import { isListening } from '../../hypervisors/qemu/monitor.ts'
import { createQemu, type Qemu } from '../../hypervisors/qemu/qemu.ts'
import { volumeArguments } from './file-volumes.ts'
import {
  addressAt,
  cardArguments,
  HUB_FOLDER,
  HUB_PORTS,
  hubArguments,
  MIN_QEMU_VERSION,
  networkConfig,
} from './network.ts'
import type { MachineRecord, Records } from './records.ts'
import { remainingQuota, type Size } from './sizes.ts'

/** Disks are sparse, so unused space is free. */
const MIN_DISK_GIB = 20
/** The preferred ssh port of the first machine. It is below those of outgoing connections, so it tends to stay free. */
const FIRST_SSH_PORT = 19_200
/**
 * Vendor data for emulated machines. With random addresses, QEMU translates the same libraries again for every process,
 * which dominates the installation of packages. RSA keys take long to generate.
 */
const EMULATION_TUNING = `#cloud-config
bootcmd: ["echo 0 > /proc/sys/kernel/randomize_va_space"]
ssh_genkeytypes: [ed25519]
ssh: { emit_keys_to_console: false }
`

/** Finds a QEMU that can connect machines. @throws {VmError} no-hypervisor, hypervisor-failed */
export async function findQemu(host: Host, signal: AbortSignal): Promise<Qemu> {
  const qemu = await createQemu(host, signal)
  const version = /\d[\d.]*/.exec(qemu.title)?.[0] ?? MIN_QEMU_VERSION
  if (version.localeCompare(MIN_QEMU_VERSION, 'en', { numeric: true }) >= 0) return qemu
  throw new VmError(
    'no-hypervisor',
    `A local cluster needs QEMU ${MIN_QEMU_VERSION} or newer, and this is ${qemu.title}`,
    {
      hint: 'Upgrade QEMU. Debian 12 and Ubuntu 24.04 have a version that is new enough.',
    },
  )
}

/** The machines of the `local` driver, and their hub. Methods throw `VmError`, `CloudError` and system errors. */
export class Machines {
  /** Orders the changes to one machine, including those to its volumes. */
  readonly lock = createKeyedMutex()
  /** Guards what machines share: the quota, the ports and the hub. */
  readonly #lockShared = createMutex()
  readonly #starting = new Set<string>()
  readonly #host: Host
  readonly #records: Records
  readonly #hubFolder: string
  #qemu: Qemu | undefined

  constructor(host: Host, folder: string, records: Records) {
    this.#host = host
    this.#records = records
    this.#hubFolder = join(folder, HUB_FOLDER)
  }

  /** Creates and starts a machine, or completes an earlier attempt. @param quota - the total of all machines */
  async create(request: CreateRequest, spec: { size: Size; quota: Size; imageFile: string }, signal: AbortSignal) {
    const { machines } = this.#records
    const { tags, userData, diskGiB = 0, keepsDisk = false } = request
    const id = tags.name
    if ((await machines.read(id)) !== undefined) return await this.power('start', id, signal)
    const qemu = await this.#findQemu(signal)
    const isEmulated = (await qemu.checkAcceleration(signal)) !== undefined
    this.#starting.add(id)
    try {
      await this.#lockShared(async () => {
        const { cpus, memoryMiB } = spec.size
        const hubPort = allocate(spec.size, spec.quota, await machines.list())
        const seed = createSeedImage('CIDATA', {
          'meta-data': JSON.stringify({ 'instance-id': id, 'local-hostname': id }),
          'network-config': networkConfig(hubPort),
          'user-data': userData.reveal(),
          ...(isEmulated && { 'vendor-data': EMULATION_TUNING }),
        })
        await replaceFile(join(machines.folderOf(id), SEED_FILE), seed)
        await qemu.create(
          machines.folderOf(id),
          { image: spec.imageFile, sizeGiB: Math.max(MIN_DISK_GIB, diskGiB) },
          signal,
        )
        const createdAt = this.#host.clock.now()
        const sshPort = FIRST_SSH_PORT + hubPort
        await machines.write(id, { tags, createdAt, cpus, memoryMiB, hubPort, sshPort, isEphemeral: !keepsDisk })
      })
      await this.power('start', id, signal)
    } catch (error) {
      if (!signal.aborted) await this.delete(id, signal)
      throw error
    } finally {
      this.#starting.delete(id)
    }
  }

  async get(id: string, signal: AbortSignal): Promise<Instance | undefined> {
    const record = await this.#records.machines.read(id)
    if (record === undefined) return undefined
    const state = await this.#stateOf(record, signal)
    const { tags, createdAt, hubPort, sshPort } = record
    const ssh = { address: '127.0.0.1', port: sshPort }
    return { id, tags, state, failure: undefined, addresses: [addressAt(hubPort)], ssh, createdAt }
  }

  /** Lists the machines. The agent does so regularly, which also restarts a hub that was killed. */
  async list(signal: AbortSignal): Promise<readonly Instance[]> {
    const records = await this.#records.machines.list()
    const instances = await Promise.all(records.map(({ tags }) => this.get(tags.name, signal)))
    if (instances.some((instance) => instance?.state === 'running')) await this.#reconcileHub(signal)
    return instances.filter((instance) => instance !== undefined)
  }

  async power(action: PowerAction, id: string, signal: AbortSignal): Promise<void> {
    const qemu = await this.#findQemu(signal)
    const { machines } = this.#records
    const folder = machines.folderOf(id)
    await this.lock(id, async () => {
      const record = await machines.read(id)
      if (record === undefined) throw new CloudError('invalid', `Cannot ${action} machine ${id}: it has been deleted`)
      if (action === 'stop') {
        // Whoever stops a machine expects to start it again.
        await machines.write(id, { ...record, isEphemeral: false })
        return await qemu.stop(folder, 'shutdown', signal)
      }
      this.#starting.add(id)
      try {
        if (action === 'reboot') await qemu.stop(folder, 'power-off', signal)
        await ((await qemu.isRunning(folder)) ? qemu.resume(folder, signal) : this.#boot(qemu, record, signal))
      } finally {
        this.#starting.delete(id)
      }
    })
  }

  /** Deletes a machine, or what an interrupted call has left of it. */
  async delete(id: string, signal: AbortSignal): Promise<void> {
    const { machines, volumes } = this.#records
    await this.lock(id, async () => {
      // A power-off would lose what the guest has not written to its volumes yet.
      const hasVolume = (await volumes.list()).some(({ instance }) => instance === id)
      await this.#stop(machines.folderOf(id), hasVolume ? 'shutdown' : 'power-off', signal)
      await machines.remove(id)
    })
    await this.#reconcileHub(signal)
  }

  async #boot(qemu: Qemu, record: MachineRecord, signal: AbortSignal): Promise<void> {
    const { machines } = this.#records
    const id = record.tags.name
    const { cpus, memoryMiB, hubPort } = record
    const sshPort = await findFreePort(record.sshPort)
    if (sshPort !== record.sshPort) await machines.write(id, { ...record, sshPort })
    await this.#reconcileHub(signal)
    const devices = [...cardArguments(hubPort), ...(await volumeArguments(this.#records, id))]
    const spec = { cpus, memoryMiB, sshPort, hasWindow: false, natAddress: addressAt(hubPort), devices }
    await qemu.start(machines.folderOf(id), spec, signal)
  }

  async #stateOf({ tags: { name: id }, isEphemeral }: MachineRecord, signal: AbortSignal): Promise<InstanceState> {
    if (this.#starting.has(id)) return 'starting'
    const folder = this.#records.machines.folderOf(id)
    if (!(await isListening(this.#host, folder))) return isEphemeral === true ? 'ending' : 'stopped'
    const status = await (await this.#findQemu(signal)).status(folder, signal)
    if (status === undefined) return 'unknown'
    // QEMU pauses a machine when this computer's disk is full.
    return status === 'running' ? 'running' : 'stopped'
  }

  /** The hub runs while there are machines. */
  #reconcileHub(signal: AbortSignal): Promise<void> {
    return this.#lockShared(async () => {
      if ((await this.#records.machines.list()).length === 0)
        return await this.#stop(this.#hubFolder, 'power-off', signal)
      await mkdir(this.#hubFolder, { recursive: true, mode: 0o700 })
      await (await this.#findQemu(signal)).startWithoutGuest(this.#hubFolder, hubArguments(), signal)
    })
  }

  async #stop(folder: string, mode: 'shutdown' | 'power-off', signal: AbortSignal): Promise<void> {
    if (await isListening(this.#host, folder)) await (await this.#findQemu(signal)).stop(folder, mode, signal)
  }

  /** Lazy, so that volumes can be listed and deleted without QEMU. */
  async #findQemu(signal: AbortSignal): Promise<Qemu> {
    this.#qemu ??= await findQemu(this.#host, signal)
    return this.#qemu
  }
}

/** Returns a free port of the hub for a new machine. @throws {CloudError} quota */
function allocate(size: Size, quota: Size, machines: readonly MachineRecord[]): number {
  const left = remainingQuota(quota, machines)
  if (size.cpus > left.cpus || size.memoryMiB > left.memoryMiB) {
    throw new CloudError(
      'quota',
      `This computer has ${left.cpus} CPUs and ${left.memoryMiB / 1024} GiB left for machines`,
      {
        hint: 'The settings "cpus" and "memory_gib" change the quota.',
      },
    )
  }
  const port = HUB_PORTS.find((one) => machines.every(({ hubPort }) => hubPort !== one))
  if (port === undefined) throw new CloudError('quota', `One computer runs at most ${HUB_PORTS.length} machines`)
  return port
}
