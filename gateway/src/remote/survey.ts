import type { Cloud, Instance } from '@muster/clouds/cloud/cloud.ts'
import { gatewayInstanceTags, ownTag } from '@muster/clouds/cloud/gateway-names.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import type { GatewayRecord } from '../access/gateway-records.ts'

/** A gateway's own resources, as its cloud reports them. */
export interface Survey {
  readonly volume: Volume | undefined
  /** Normally one. It includes those that are being deleted. */
  readonly instances: readonly Instance[]
  /** Whether its clusters have machines in this cloud. */
  readonly hasMachines: boolean
}

/** What a record says about the resources of a gateway, and about access to them. */
export type GatewayAccess = Pick<GatewayRecord, 'hostKeys' | 'volume' | 'launch'>

/** What to do about a gateway's instance. */
export type InstanceDecision =
  | { readonly action: 'use' | 'start'; readonly instance: Instance }
  | { readonly action: 'create' }
  | { readonly action: 'resume' | 'rebuild' | 'locked-out'; readonly reason: string }

/** The reason for `locked-out` if this computer cannot sign in. */
export const NO_ACCESS = 'this computer has no ssh access to it'

/** Finds a gateway's resources by their tags. Lists may be incomplete, so it also gets those that it knows of. */
export async function surveyGateway(
  cloud: Cloud,
  gateway: string,
  record: GatewayAccess | undefined,
  signal: AbortSignal,
): Promise<Survey> {
  const isOwn = <T extends Instance | Volume>(found: T | undefined): found is T =>
    found?.tags?.agent === ownTag(gateway)
  const [listedVolumes, listed] = await Promise.all([cloud.volumes.list(signal), cloud.list(signal)])
  const volumeId = record?.volume?.id
  const isVolumeListed = volumeId === undefined || listedVolumes.some(({ id }) => id === volumeId)
  const volumes = isVolumeListed ? listedVolumes : [...listedVolumes, await cloud.volumes.get(volumeId, signal)]
  const volume = chooseVolume(volumes.filter(isOwn), volumeId)
  const known = new Set([record?.launch?.id ?? '', ...(volume?.attachments ?? []).map(({ instance }) => instance)])
  const unlisted = [...known].filter((id) => id !== '' && !listed.some((instance) => instance.id === id))
  const instances = [...listed, ...(await Promise.all(unlisted.map((id) => cloud.get(id, signal))))].filter(isOwn)
  const hasMachines = listed.some(({ tags, state }) => tags?.agent === gateway && state !== 'ending')
  return { volume, instances, hasMachines }
}

/** A lost response can leave a second, empty volume. The one in use is attached, is remembered, or is the oldest. */
export function chooseVolume(volumes: readonly Volume[], rememberedId: string | undefined): Volume | undefined {
  const existing = volumes
    .filter(({ state }) => state !== 'ending')
    .toSorted((left, right) => (left.createdAt ?? 0) - (right.createdAt ?? 0))
  return (
    existing.find(({ attachments }) => attachments.length > 0) ??
    existing.find(({ id }) => id === rememberedId) ??
    existing[0]
  )
}

/** Whether a record describes this state volume. If not, its host keys and its coordinator belong to a predecessor. */
export function isRecordCurrent(record: GatewayAccess | undefined, { volume }: Survey): record is GatewayAccess {
  return volume !== undefined && record?.volume?.id === volume.id
}

/** The host keys of a record, without the one-time key. */
export function lastingHostKeys({ hostKeys, launch }: GatewayAccess): string[] {
  return hostKeys.filter((key) => key !== launch?.hostKey?.publicKey)
}

/** Decides whether an instance of the gateway can be used from this computer, or a new one is needed. */
export function decideInstance(gateway: string, record: GatewayAccess | undefined, survey: Survey): InstanceDecision {
  const { volume } = survey
  const live = survey.instances.filter(({ state }) => state !== 'ending')
  if (volume === undefined) return decideWithoutVolume(record, live, survey)
  const access = isRecordCurrent(record, survey) ? record : { hostKeys: [] }
  const hasLastingKey = lastingHostKeys(access).length > 0
  const name = access.launch && gatewayInstanceTags(gateway, access.launch.generation).name
  const launched = live.filter(({ tags }) => tags?.name === name)
  const isAttached = ({ id }: Instance) => volume.attachments.some(({ instance }) => instance === id)
  const candidates = launched.length === 0 && hasLastingKey ? live : launched
  const instance = candidates.find(isAttached) ?? candidates.find(({ id }) => id === access.launch?.id) ?? candidates[0]
  if (instance === undefined) {
    if (live.length > 0) return { action: 'locked-out', reason: NO_ACCESS }
    const isUnfinished = record?.volume !== undefined && record.launch?.id === undefined && !hasLastingKey
    return isUnfinished
      ? { action: 'resume', reason: 'its setup was interrupted' }
      : { action: 'rebuild', reason: 'its instance is gone' }
  }
  if (instance.state === 'failed') return { action: 'rebuild', reason: 'its instance has failed' }
  return { action: instance.state === 'stopped' || instance.state === 'stopping' ? 'start' : 'use', instance }
}

/** A volume is certainly gone only if the cloud has confirmed that for its ID. A list may just omit it. */
function decideWithoutVolume(
  record: GatewayAccess | undefined,
  live: readonly Instance[],
  { hasMachines }: Survey,
): InstanceDecision {
  if (live.length === 0 && !hasMachines) return { action: 'create' }
  const isConfirmed = record?.volume?.id !== undefined && live.every(({ id }) => id === record.launch?.id)
  return live.length === 0 || isConfirmed
    ? { action: 'rebuild', reason: 'its state volume is gone' }
    : { action: 'locked-out', reason: 'the cloud does not list its state volume' }
}
