import { type Static, Type } from 'typebox'
import type { SettingProblem } from '../../cloud/cloud.ts'
import { unknownValues } from '../../cloud/setting-problems.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { checkGpuDevices } from '../settings/gpu-settings.ts'
import { listPools } from './custom-volumes.ts'
import { ProfileRow } from './decode.ts'
import type { IncusClient } from './incus-client.ts'
import type { IncusSettings } from './incus-settings.ts'

const Profiles = Type.Array(Type.Object({ name: Type.String(), ...ProfileRow.properties }))
const Networks = Type.Array(Type.Object({ name: Type.String(), managed: Type.Boolean() }))

/** Checks that the profiles, networks and pool exist, and that together they give a machine a disk and a network. */
export async function checkSettings(
  client: IncusClient,
  settings: Pick<
    IncusSettings,
    'project' | 'profiles' | 'guest_profiles' | 'network' | 'public_network' | 'volume_pool' | 'flavors' | 'gpu_devices'
  >,
  signal: AbortSignal,
): Promise<readonly SettingProblem[]> {
  const list = (path: string) => client.call({ path, query: { recursion: '1' } }, signal)
  const profiles = decodeResponse(Profiles, await list('/profiles'), 'the server')
  const problems = (['profiles', 'guest_profiles'] as const).flatMap((setting) => {
    const requested = settings[setting]
    return requested === undefined ? [] : checkProfiles(setting, requested, profiles, settings.network !== undefined)
  })
  for (const setting of ['network', 'public_network'] as const) {
    const network = settings[setting]
    if (network === undefined) continue
    const networks = decodeResponse(Networks, await list('/networks'), 'the server').filter(({ managed }) => managed)
    problems.push(
      ...unknownValues(
        setting,
        [network],
        networks.map(({ name }) => name),
      ),
    )
  }
  problems.push(...checkGpuDevices(settings.flavors, settings.gpu_devices, ({ count }) => count))
  if (settings.volume_pool === undefined) return problems
  const pools = (await listPools(client, settings.project, settings.volume_pool, signal)).map(({ name }) => name)
  return [...problems, ...unknownValues('volume_pool', [settings.volume_pool], pools)]
}

function checkProfiles(
  setting: string,
  requested: readonly string[],
  profiles: Static<typeof Profiles>,
  hasNetwork: boolean,
): readonly SettingProblem[] {
  const unknown = unknownValues(
    setting,
    requested,
    profiles.map(({ name }) => name),
  )
  if (unknown.length > 0) return unknown
  const devices = profiles.flatMap(({ name, devices }) => (requested.includes(name) ? Object.values(devices) : []))
  const missing = (device: string, command: string) => {
    return {
      setting,
      message: `none of them has ${device}`,
      hint: `Add one: incus profile device add PROFILE ${command}`,
    }
  }
  const hasDisk = devices.some(({ type, path }) => type === 'disk' && path === '/')
  const hasNic = hasNetwork || devices.some(({ type }) => type === 'nic')
  return [
    ...(hasDisk ? [] : [missing('a root disk', 'root disk pool=POOL path=/')]),
    ...(hasNic ? [] : [missing('a network interface', 'eth0 nic name=eth0 network=NETWORK')]),
  ]
}
