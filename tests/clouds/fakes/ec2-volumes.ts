import { type Ec2World, Refusal, stateOf, zoneOf } from './ec2-machines.ts'
import type { Parameters } from './ec2-parameters.ts'
import type { FakeVolume } from './fake-volumes.ts'

type Volume = FakeVolume<Parameters>

/**
 * The faked actions on EBS volumes. Sources, in the Amazon EC2 API Reference: each action's page, "Error codes", and
 * "Ensuring idempotency in Amazon EC2 API requests".
 */
export const VOLUME_ACTIONS: Readonly<Record<string, (world: Ec2World, parameters: Parameters) => object>> = {
  CreateVolume({ volumes }, parameters) {
    const former = volumes.all().find(({ request }) => request.get('ClientToken') === parameters.get('ClientToken'))
    if (former !== undefined && former.request.text() !== parameters.text())
      throw new Refusal('IdempotentParameterMismatch', 'Arguments on this idempotent request are inconsistent')
    if (parameters.get('AvailabilityZone') === undefined)
      throw new Refusal('MissingParameter', 'The request must contain the parameter zone')
    const volume = former ?? volumes.add(volumeId, parameters, Number(parameters.get('Size')))
    if (volume !== undefined) return show(volume)
    throw new Refusal('VolumeLimitExceeded', 'You have exceeded your maximum gp3 storage limit in this region.')
  },
  DescribeVolumes(world, parameters) {
    const ids = parameters.list('VolumeId')
    if (ids.length > 0) return { volumeSet: ids.map((id) => show(find(world, id))) }
    const isSelected = ({ request }: Volume) =>
      parameters.filters().every(({ name, values }) => {
        const tags = request.tags('volume')
        return name === 'tag-key' ? values.some((key) => tags.has(key)) : values.includes(tags.get(name.slice(4)) ?? '')
      })
    const all = world.volumes.listed().filter(isSelected)
    const start = Number(parameters.get('NextToken') ?? 0)
    const end = start + world.machines.rowsOfPage(Number(parameters.get('MaxResults') ?? all.length))
    return { volumeSet: all.slice(start, end).map(show), nextToken: end < all.length ? end : undefined }
  },
  AttachVolume(world, parameters) {
    const volume = findAvailable(world, parameters)
    const id = parameters.get('InstanceId') ?? ''
    const machine = world.machines.get(id)
    if (machine === undefined || !['running', 'stopped'].includes(stateOf(world, machine)))
      throw new Refusal('IncorrectState', `Instance '${id}' is not 'running'.`)
    if (zoneOf(machine) !== volume.request.get('AvailabilityZone'))
      throw new Refusal(
        'InvalidVolume.ZoneMismatch',
        `The volume '${volume.id}' is not in the same availability zone as instance '${id}'`,
      )
    const device = parameters.get('Device') ?? ''
    const slot = device.charCodeAt(device.length - 1) - 97
    if (world.volumes.of(id).some(({ attachment }) => attachment?.slot === slot))
      throw new Refusal(
        'InvalidParameterValue',
        `Invalid value '${device}' for unixDevice. Attachment point ${device} is already in use`,
      )
    world.volumes.attach(volume, id, slot)
    return attachmentsOf(volume)[0] ?? {}
  },
  DetachVolume(world, parameters) {
    const volume = find(world, parameters.get('VolumeId'))
    if (volume.attachment === undefined)
      throw new Refusal('IncorrectState', `Volume '${volume.id}' is in the 'available' state.`)
    world.volumes.detach(volume)
    return attachmentsOf(volume)[0] ?? {}
  },
  ModifyVolume(world, parameters) {
    const volume = find(world, parameters.get('VolumeId'))
    const size = Number(parameters.get('Size'))
    if (volume.change === 'grow')
      throw new Refusal(
        'IncorrectModificationState',
        `Cannot modify volume ${volume.id} in modification state MODIFYING`,
      )
    if (size < volume.sizeGiB)
      throw new Refusal('InvalidParameterValue', 'New size cannot be smaller than existing size')
    world.volumes.grow(volume, size)
    return { volumeModification: { volumeId: volume.id, modificationState: 'modifying', targetSize: size } }
  },
  DeleteVolume(world, parameters) {
    world.volumes.remove(findAvailable(world, parameters))
    return { return: true }
  },
}

export function volumeId(number: number): string {
  return `vol-${number.toString(16).padStart(17, '0')}`
}

/** The `blockDeviceMapping` of an instance. */
export function deviceMappingOf({ volumes }: Ec2World, instance: string): readonly object[] {
  const mappings = volumes.of(instance).flatMap(attachmentsOf)
  return [
    { deviceName: '/dev/xvda' },
    ...mappings.map(({ device, volumeId }) => ({ deviceName: device, ebs: { volumeId } })),
  ]
}

function find({ volumes }: Ec2World, id = ''): Volume {
  const volume = volumes.get(id)
  if (volume === undefined) throw new Refusal('InvalidVolume.NotFound', `The volume '${id}' does not exist.`)
  return volume
}

function findAvailable(world: Ec2World, parameters: Parameters): Volume {
  const volume = find(world, parameters.get('VolumeId'))
  if (volume.attachment !== undefined)
    throw new Refusal('VolumeInUse', `${volume.id} is already attached to an instance`)
  if (statusOf(volume) !== 'available') throw new Refusal('IncorrectState', `${volume.id} is not 'available'.`)
  return volume
}

function statusOf({ change, attachment }: Volume): string {
  if (change === 'create' || change === 'delete') return change === 'create' ? 'creating' : 'deleting'
  return attachment === undefined ? 'available' : 'in-use'
}

function attachmentsOf({ id, attachment, change }: Volume) {
  if (attachment === undefined) return []
  const status = change === 'attach' || change === 'detach' ? `${change}ing` : 'attached'
  const device = `/dev/sd${String.fromCharCode(97 + attachment.slot)}`
  return [{ volumeId: id, instanceId: attachment.machine, device, status, deleteOnTermination: false }]
}

function show(volume: Volume): object {
  const { id, sizeGiB, request } = volume
  return {
    volumeId: id,
    size: sizeGiB,
    availabilityZone: request.get('AvailabilityZone'),
    status: statusOf(volume),
    createTime: '2026-01-01T00:00:00.000Z',
    attachmentSet: attachmentsOf(volume),
    tagSet: [...request.tags('volume')].map(([key, value]) => ({ key, value })),
  }
}
