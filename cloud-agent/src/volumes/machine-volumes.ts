import type { CreateRequest } from '@muster/clouds/cloud/cloud.ts'
import type { VolumeAccess } from '@muster/clouds/cloud/volumes.ts'
import { findHomeVolume, mountOf, volumeNameOf } from '@muster/clusters/definition/volumes.ts'
import { isCloudEnabled } from '@muster/clusters/planning/machine-targets.ts'
import type { MachineHome } from '@muster/protocol/wire/clusters/home.ts'
import {
  type AttachedVolume,
  MAX_MACHINE_VOLUMES,
  type RemovedVolume,
  type VolumeSource,
  type VolumeSpec,
} from '@muster/protocol/wire/clusters/volumes.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'
import { isServiceHere, type VolumeDeployment } from './desired-volumes.ts'
import { attachmentTo, findVolume, isUsable, labelOf, type VolumeRecord } from './volume-record.ts'

type Records = ReadonlyMap<string, VolumeRecord>
type Machine = Pick<InstanceRecord, 'slot' | 'instance'>

/** The storage of one machine. */
export interface MachineStorage {
  /** Those that are attached. */
  readonly volumes: readonly AttachedVolume[]
  /** Those that it has to give up. */
  readonly removed: readonly RemovedVolume[]
  readonly home: MachineHome | undefined
  /** False while a volume is missing. The machine must not start its services then: they would write to its own disk. */
  readonly isComplete: boolean
}

/** A volume that a machine needs. */
interface NeededVolume {
  readonly spec: VolumeSpec
  readonly name: string
  /** Whether it is the home volume of another service. */
  readonly isShared: boolean
  /** Undefined until the machine's cluster has it. */
  readonly record: VolumeRecord | undefined
}

function neededVolumes(records: Records, deployment: VolumeDeployment, { slot }: Machine): readonly NeededVolume[] {
  const { definition, cluster } = deployment
  const toNeeded = (spec: VolumeSpec, isShared: boolean): NeededVolume => {
    const name = volumeNameOf(deployment.name, spec)
    const record = findVolume(records, labelOf({ account: deployment, name }))
    return { spec, name, isShared, record: record?.cluster?.id === cluster ? record : undefined }
  }
  const { volumes = [] } = definition.services.find(({ name }) => name === slot.service) ?? {}
  const own = volumes.map((spec) => toNeeded(spec, false))
  const home = findHomeVolume(definition)
  if (home === undefined || home.service.name === slot.service) return own
  const shared = toNeeded(home.volume, true)
  // Whether the cloud can share a volume is known only once it exists.
  const isNeeded =
    shared.record?.phase === 'ready'
      ? shared.record.volume?.isShareable === true
      : isServiceHere(deployment, home.service.name)
  return isNeeded ? [...own, shared] : own
}

/** The name of a volume that a machine's launch waits for, if any. */
export function awaitedVolume(records: Records, deployment: VolumeDeployment, machine: Machine): string | undefined {
  return neededVolumes(records, deployment, machine).find(
    ({ record, isShared }) => record === undefined || !isUsable(record) || (!isShared && machine.slot.slot > 0),
  )?.name
}

/** What the create request of a machine must say about its volumes. */
export function launchVolumes(
  records: Records,
  deployment: VolumeDeployment,
  machine: Machine,
): Pick<CreateRequest, 'zone' | 'sharedVolumes'> {
  const needed = neededVolumes(records, deployment, machine)
  const zone = needed.map(({ record }) => record?.volume?.zone).find((one) => one !== undefined)
  const shared = needed.flatMap(({ record, isShared }) =>
    record?.volume?.isShareable === true && isUsable(record) && (isShared || record.writer === undefined)
      ? record.volume.id
      : [],
  )
  return withoutUndefined({ zone, sharedVolumes: shared.length === 0 ? undefined : shared })
}

/** The volumes and the home of a machine that has joined. */
export function machineStorage(records: Records, deployment: VolumeDeployment, machine: Machine): MachineStorage {
  const needed = neededVolumes(records, deployment, machine)
  const volumes = needed.flatMap(({ spec, record, isShared }): AttachedVolume[] => {
    const attachment = record && attachmentTo(record, machine.instance)
    if (record?.volume === undefined || attachment?.state !== 'attached') return []
    if (!isShared && record.writer !== machine.instance) return []
    const { id, isNew, volume } = record
    const common = { name: spec.name, id, mount: mountOf(spec), source: sourceOf(attachment.access) }
    // Its size does not matter to the machines that share it, and a change would apply their contexts again.
    return [
      isShared ? { ...common, sizeGiB: 0, isNew: false, isShared } : { ...common, sizeGiB: volume.sizeGiB, isNew },
    ]
  })
  const removed = [...records.values()]
    .filter((record) => record.cluster?.id === deployment.cluster && !needed.some((one) => one.record === record))
    .flatMap((record) => asRemoved(record, machine))
    .slice(0, MAX_MACHINE_VOLUMES)
  return { volumes, removed, home: homeOf(deployment, needed), isComplete: volumes.length === needed.length }
}

function asRemoved(record: VolumeRecord, { instance }: Machine): readonly RemovedVolume[] {
  const attachment = attachmentTo(record, instance)
  if (attachment !== undefined) return [{ id: record.id, source: sourceOf(attachment.access) }]
  return instance !== undefined && record.writer === instance ? [{ id: record.id }] : []
}

function sourceOf(access: VolumeAccess): VolumeSource {
  return access.type === 'folder'
    ? access
    : { type: 'device', ...withoutUndefined({ serial: access.serial, path: access.path }) }
}

function homeOf({ definition }: VolumeDeployment, needed: readonly NeededVolume[]): MachineHome | undefined {
  const { share, mounted } = definition.home ?? {}
  if (share !== undefined) return { type: 'share', share }
  if (mounted === true) return { type: 'mounted' }
  const home = findHomeVolume(definition)
  if (home === undefined) return undefined
  const { isShared, record } = needed.find(({ spec }) => spec === home.volume) ?? {}
  if (isShared === undefined) return { type: 'client', service: home.service.name }
  const isSharedWithAll = record?.volume?.isShareable === true && definition.clouds.filter(isCloudEnabled).length === 1
  return { type: isShared || isSharedWithAll ? 'volume' : 'server', volume: home.volume.name }
}
