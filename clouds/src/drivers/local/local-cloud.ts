import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { availableParallelism, totalmem } from 'node:os'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { DISTRIBUTION_IDS } from '@muster/contexts/distributions/distribution.ts'
import type { Cloud, Image } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { powerOperations } from '../../cloud/power.ts'
import { createConsoleFilter } from '../../hypervisors/console-text.ts'
import { CONSOLE_FILE, type Host, VmError } from '../../hypervisors/hypervisor.ts'
import { ensureImage, STOCK_IMAGE_NAMES } from '../../hypervisors/images/stock-images.ts'
import type { DriverContext } from '../driver.ts'
import { fileVolumes } from './file-volumes.ts'
import { withCloudErrors } from './local-error.ts'
import type { LocalSettings } from './local-settings.ts'
import { findQemu, Machines } from './machines.ts'
import { HUB_PORTS } from './network.ts'
import { openRecords } from './records.ts'
import { flavorsFor, remainingQuota, totalQuota } from './sizes.ts'

const CONSOLE_BYTES = 64 * 1024

/** Opens this computer as a cloud, whose machines are QEMU guests of the current user. */
export function openLocalCloud(settings: LocalSettings, { clock, environment, stateFolder }: DriverContext): Cloud {
  const folder = resolve(settings.folder ?? join(stateFolder, 'local'))
  const host: Host = {
    platform: 'linux',
    architecture: process.arch === 'arm64' ? 'arm64' : 'x64',
    childEnv: { PATH: environment['PATH'] ?? '/usr/bin' },
    variables: environment,
    imagesFolder: resolve(settings.images_folder ?? join(stateFolder, 'images')),
    clock,
  }
  const computer = { cpus: availableParallelism(), memoryMiB: totalmem() / 2 ** 20 }
  const quota = totalQuota(computer, settings)
  const flavors = flavorsFor(computer)
  const images = stockImages(host)
  const records = openRecords(folder)
  const machines = new Machines(host, folder, records)
  const get: Cloud['get'] = withCloudErrors((id, signal) => machines.get(id, signal))
  return {
    traits: { maxUserDataBytes: 1024 * 1024, isCreateRepeatable: true, hasConsoles: true, hasSpot: false },
    volumes: fileVolumes(host, records, machines.lock),
    account: async () => ({ id: 'this computer', region: undefined }),
    catalog: withCloudErrors(async () => {
      const existing = await records.machines.list()
      return {
        flavors,
        images,
        quota: { ...remainingQuota(quota, existing), instances: HUB_PORTS.length - existing.length },
      }
    }),
    async checkSettings(signal) {
      try {
        const emulation = await (await findQemu(host, signal)).checkAcceleration(signal)
        return emulation === undefined ? [] : [{ setting: 'driver', isWarning: true, ...emulation }]
      } catch (error) {
        if (!(error instanceof VmError)) throw error
        return [{ setting: 'driver', message: error.message, hint: error.hint ?? 'Run "muster vm doctor".' }]
      }
    },
    create: withCloudErrors(async (request, signal) => {
      const size = flavors.find(({ id }) => id === request.flavor)
      if (size === undefined) throw new CloudError('invalid', `There is no flavor ${request.flavor}`)
      // `ensureImage` would also accept the path of any file.
      if (!images.some(({ id }) => id === request.image))
        throw new CloudError('invalid', `There is no image ${request.image}`)
      const imageFile = await ensureImage(host, request.image, { report: () => undefined, signal })
      await machines.create(request, { size, quota, imageFile }, signal)
      return request.tags.name
    }),
    async find({ name }, _reservation, signal) {
      const instance = await get(name, signal)
      return instance === undefined ? [] : [instance]
    },
    get,
    list: withCloudErrors((signal) => machines.list(signal)),
    ...powerOperations({ get, send: withCloudErrors((action, { id }, signal) => machines.power(action, id, signal)) }),
    delete: withCloudErrors((id, signal) => machines.delete(id, signal)),
    release: withCloudErrors(async ({ name }, _reservation, signal) => {
      if ((await records.machines.read(name)) === undefined) await machines.delete(name, signal)
    }),
    console: withCloudErrors(async (id) => await readConsole(join(records.machines.folderOf(id), CONSOLE_FILE))),
  }
}

function stockImages({ architecture }: Host): readonly Image[] {
  return DISTRIBUTION_IDS.filter((os) => STOCK_IMAGE_NAMES.some((name) => name === os)).map((os) => ({
    id: os,
    name: os,
    os,
    architecture: architecture === 'arm64' ? 'arm64' : 'x86_64',
    stockRank: 0,
    tags: [],
    minDiskGiB: undefined,
    minMemoryMiB: undefined,
  }))
}

async function readConsole(path: string): Promise<string | undefined> {
  const size = (await stat(path).catch(() => undefined))?.size
  if (size === undefined) return undefined
  return createConsoleFilter()(
    await text(createReadStream(path, { start: Math.max(0, size - CONSOLE_BYTES), end: size })),
  )
}
