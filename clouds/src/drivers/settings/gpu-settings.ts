import { GpuModel, Gpus } from '@muster/protocol/wire/clusters/gpus.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { Field, FieldDecoder } from '@muster/runtime/config/config.ts'
import { Value } from 'typebox/value'
import type { Flavor, SettingProblem } from '../../cloud/cloud.ts'

/** GPUs by flavor name or ID. Null means that the flavor has none, whatever its cloud reports. */
export type FlavorGpus = ReadonlyMap<string, Gpus | null>

/** A GPU that a driver can attach. The driver defines the form of `id`. */
export interface GpuDevice {
  readonly model: string
  readonly id: string
}

/** Parses `2` or `t4:2`, as in Slurm's `--gpus`. @returns undefined if it is neither */
export function parseGpus(text: string): Gpus | undefined {
  const [, model, count] = /^(?:([^:]+):)?(\d+)$/.exec(text) ?? []
  const gpus = { count: Number(count), ...withoutUndefined({ model }) }
  return Value.Check(Gpus, gpus) ? gpus : undefined
}

/** Decodes `g1.large t4:1, g2.large 2, m1.nic 0`. */
export const flavorGpus: FieldDecoder<FlavorGpus> = (value) => {
  const found = new Map<string, Gpus | null>()
  for (const entry of value.split(',')) {
    const [, name = '', text = ''] = /^(.*\S)\s+(\S+)$/.exec(entry.trim()) ?? []
    const gpus = text === '0' ? null : parseGpus(text)
    if (gpus === undefined)
      return { problem: 'must be flavors with their GPUs, such as "g1.large t4:1, g2.large 2, m1.large 0"' }
    found.set(name, gpus)
  }
  return { value: found }
}

/** The `gpu_devices` setting: models, each followed by an ID that matches `pattern`. */
export function gpuDevices(pattern: RegExp, example: string): Field<readonly GpuDevice[]> {
  const decode: FieldDecoder<readonly GpuDevice[]> = (value) => {
    const entries = value.split(',').map((entry) => entry.trim().toLowerCase().split(/\s+/))
    const devices = entries.map(([model = '', ...id]) => ({ model, id: id.join(' ') }))
    const isValid =
      devices.every(({ model, id }) => Value.Check(GpuModel, model) && pattern.test(id)) &&
      new Set(devices.map(({ id }) => id)).size === devices.length
    return isValid ? { value: devices } : { problem: `must be distinct GPUs with their models, such as "${example}"` }
  }
  return { decode, default: [] }
}

/** The devices that a flavor's GPUs can be. */
export function devicesFor({ model }: Gpus, devices: readonly GpuDevice[]): readonly GpuDevice[] {
  return devices.filter((device) => (model ?? device.model) === device.model)
}

/** Finds the flavors that `gpu_devices` cannot supply. @param needed - how many entries the GPUs of a flavor take */
export function checkGpuDevices(
  flavors: readonly Pick<Flavor, 'name' | 'gpus'>[],
  devices: readonly GpuDevice[],
  needed: (gpus: Gpus) => number,
): readonly SettingProblem[] {
  return flavors
    .filter(({ gpus }) => gpus !== undefined && devicesFor(gpus, devices).length < needed(gpus))
    .map(({ name }) => ({
      setting: 'gpu_devices',
      message: `it lists too few GPUs for the flavor ${name}`,
      hint: 'Add the GPUs, with the same model names as in the flavors.',
    }))
}
