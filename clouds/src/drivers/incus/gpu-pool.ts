import { Type } from 'typebox'
import type { CreateRequest } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { devicesFor } from '../settings/gpu-settings.ts'
import type { IncusClient } from './incus-client.ts'
import type { IncusSettings } from './incus-settings.ts'

const Device = Type.Object({ type: Type.Optional(Type.String()), pci: Type.Optional(Type.String()) })
const Instances = Type.Array(
  Type.Object({ expanded_devices: Type.Optional(Type.Union([Type.Null(), Type.Record(Type.String(), Device)])) }),
)

/** Hands out the configured GPUs. Incus does not schedule them: it would give one GPU to any number of containers. */
export interface GpuPool {
  /**
   * Reserves GPUs that no instance of the project has, until `release` is called with the instance's name.
   * @returns their PCI addresses; none for a flavor without GPUs
   * @throws {CloudError} capacity - too few are free; invalid - too few are configured
   */
  reserve(request: Pick<CreateRequest, 'tags' | 'flavor'>, signal: AbortSignal): Promise<readonly string[]>
  release(name: string): void
}

/** Creates the pool. The instances' devices are its only lasting state. */
export function createGpuPool(
  client: Pick<IncusClient, 'call'>,
  settings: Pick<IncusSettings, 'flavors' | 'gpu_devices'>,
): GpuPool {
  const reserved = new Map<string, readonly string[]>()
  /** Counts releases. A listing that overlaps one may lack the instance that has just been created. */
  let releases = 0

  const listUsed = async (signal: AbortSignal): Promise<readonly string[]> => {
    const before = releases
    const rows = await client.call({ path: '/instances', query: { recursion: '1' } }, signal)
    if (releases !== before) return listUsed(signal)
    return decodeResponse(Instances, rows, 'the server')
      .flatMap((instance) => Object.values(instance.expanded_devices ?? {}))
      .flatMap(({ type, pci }) => (type === 'gpu' && pci !== undefined ? fullAddress(pci) : []))
  }

  return {
    async reserve({ tags, flavor }, signal) {
      const gpus = settings.flavors.find(({ id }) => id === flavor)?.gpus
      if (gpus === undefined) return []
      const configured = devicesFor(gpus, settings.gpu_devices).map(({ id }) => fullAddress(id))
      if (configured.length < gpus.count)
        throw new CloudError('invalid', `The setting "gpu_devices" lists too few GPUs for the flavor ${flavor}`)
      const listed = await listUsed(signal)
      const used = new Set([...listed, ...[...reserved.values()].flat()])
      const free = configured.filter((address) => !used.has(address)).slice(0, gpus.count)
      if (free.length < gpus.count)
        throw new CloudError(
          'capacity',
          `Too few GPUs are free for the flavor ${flavor}: ${free.length} of ${gpus.count}`,
        )
      reserved.set(tags.name, free)
      return free
    },
    release(name) {
      if (reserved.delete(name)) releases += 1
    },
  }
}

/** Incus accepts addresses without the PCI domain. */
function fullAddress(address: string): string {
  return `${address.split(':').length === 2 ? '0000:' : ''}${address.toLowerCase()}`
}
