import { mkdir, open, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { KeyedMutex } from '@muster/runtime/async/mutex.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { type CloudVolumes, type Volume, volumeOperations } from '../../cloud/volumes.ts'
import type { Host } from '../../hypervisors/hypervisor.ts'
import { execute, isListening } from '../../hypervisors/qemu/monitor.ts'
import { withCloudErrors } from './local-error.ts'
import type { Records, VolumeRecord } from './records.ts'

const GIB = 2 ** 30
/** A sparse file in the volume's folder. QEMU locks it, so two machines can never write to it. */
const DATA_FILE = 'data.raw'

/** Volumes as files, which are plugged in as SCSI disks. Unlike PCI devices, those can be unplugged from a hung guest. */
export function fileVolumes(host: Host, records: Records, lockMachine: KeyedMutex): CloudVolumes {
  const { machines, volumes } = records
  const describe = async (record: VolumeRecord): Promise<Volume & { readonly record: VolumeRecord }> => {
    const { tags, createdAt, instance } = record
    const access = { type: 'device', serial: serialOf(tags.name), path: undefined } as const
    const isAttached = instance !== undefined && (await machines.read(instance)) !== undefined
    return {
      id: tags.name,
      tags,
      state: 'ready',
      sizeGiB: (await stat(fileOf(records, tags.name))).size / GIB,
      zone: undefined,
      isShareable: false,
      attachments: isAttached ? [{ instance, state: 'attached', access }] : [],
      createdAt,
      record,
    }
  }
  /** Undefined if the machine is off. */
  const monitorOf = async (instance: string, signal: AbortSignal): Promise<Monitor | undefined> => {
    const folder = machines.folderOf(instance)
    if (!(await isListening(host, folder))) return undefined
    return (command, args) => execute(host, folder, command, signal, args)
  }
  return volumeOperations<Awaited<ReturnType<typeof describe>>>({
    isCreateRepeatable: true,
    catalog: async () => ({ price: undefined, quota: { volumes: undefined, sizeGiB: undefined } }),
    create: withCloudErrors(async ({ tags, sizeGiB }) => {
      if ((await volumes.read(tags.name)) !== undefined) return tags.name
      await mkdir(volumes.folderOf(tags.name), { recursive: true, mode: 0o700 })
      await growFile(fileOf(records, tags.name), sizeGiB)
      await volumes.write(tags.name, { tags, createdAt: host.clock.now() })
      return tags.name
    }),
    get: withCloudErrors(async (id) => {
      const record = await volumes.read(id)
      return record && (await describe(record))
    }),
    list: withCloudErrors(async () => await Promise.all((await volumes.list()).map(describe))),
    attach: withCloudErrors(({ id, record }, instance, signal) =>
      lockMachine(instance, async () => {
        if ((await machines.read(instance)) === undefined)
          throw new CloudError('invalid', `Cannot attach a volume to machine ${instance}: it has been deleted`)
        const monitor = await monitorOf(instance, signal)
        if (monitor !== undefined) {
          if (!(await hasBackend(monitor, id))) await monitor('blockdev-add', backendOf(records, id))
          if (!(await hasDevice(monitor, id))) await monitor('device_add', deviceOf(id))
        }
        await volumes.write(id, { ...record, instance })
      }),
    ),
    detach: withCloudErrors(({ id, record: { tags, createdAt } }, instance, signal) =>
      lockMachine(instance, async () => {
        const monitor = await monitorOf(instance, signal)
        if (monitor !== undefined) {
          if (await hasDevice(monitor, id)) await monitor('device_del', { id: serialOf(id) })
          if (await hasBackend(monitor, id)) await monitor('blockdev-del', { 'node-name': serialOf(id) })
        }
        await volumes.write(id, { tags, createdAt })
      }),
    ),
    grow: withCloudErrors(async ({ id, attachments: [attachment] }, sizeGiB, signal) => {
      const monitor = attachment && (await monitorOf(attachment.instance, signal))
      if (monitor === undefined) await growFile(fileOf(records, id), sizeGiB)
      else await monitor('block_resize', { 'node-name': serialOf(id), size: sizeGiB * GIB })
    }),
    delete: withCloudErrors(({ id }) => volumes.remove(id)),
  })
}

/** QEMU's arguments for a machine's SCSI controller, and for the volumes that are attached to it. */
export async function volumeArguments(records: Records, instance: string): Promise<readonly string[]> {
  const attached = (await records.volumes.list()).filter((volume) => volume.instance === instance)
  const disks = attached.flatMap(({ tags: { name } }) => [
    ['-blockdev', JSON.stringify(backendOf(records, name))],
    ['-device', JSON.stringify(deviceOf(name))],
  ])
  return ['-device', 'virtio-scsi-pci,id=scsi,addr=11', ...disks.flat()]
}

/** Runs a QMP command in one machine. */
type Monitor = (command: string, args: Readonly<Record<string, unknown>>) => Promise<unknown>

async function hasBackend(monitor: Monitor, id: string): Promise<boolean> {
  const nodes = (await monitor('query-named-block-nodes', { flat: true })) as readonly { 'node-name': string }[]
  return nodes.some((node) => node['node-name'] === serialOf(id))
}

async function hasDevice(monitor: Monitor, id: string): Promise<boolean> {
  const devices = (await monitor('qom-list', { path: '/machine/peripheral' })) as readonly { name: string }[]
  return devices.some(({ name }) => name === serialOf(id))
}

function backendOf(records: Records, id: string) {
  const sparse = { discard: 'unmap', 'detect-zeroes': 'unmap' }
  return { driver: 'file', 'node-name': serialOf(id), filename: fileOf(records, id), ...sparse }
}

function deviceOf(id: string) {
  const serial = serialOf(id)
  return { driver: 'scsi-hd', bus: 'scsi.0', id: serial, drive: serial, serial, werror: 'enospc' }
}

/** Also the volume's name in QEMU, which must start with a letter. A disk's ID has at most 20 characters. */
function serialOf(id: string): string {
  return `v${id.slice(-19)}`
}

function fileOf({ volumes }: Records, id: string): string {
  return join(volumes.folderOf(id), DATA_FILE)
}

async function growFile(path: string, sizeGiB: number): Promise<void> {
  await using file = await open(path, 'a', 0o600)
  await file.truncate(Math.max((await file.stat()).size, sizeGiB * GIB))
  await file.sync()
}
