import type { Volume as EbsVolume, Filter } from '@aws-sdk/client-ec2'
import { createKeyedMutex } from '@muster/runtime/async/mutex.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { RecentIds } from '../../cloud/recent-ids.ts'
import {
  type CloudVolumes,
  requireAttachable,
  type Volume,
  type VolumeAttachment,
  type VolumeState,
  volumeOperations,
  volumeTagsOf,
} from '../../cloud/volumes.ts'
import { volumePriceOf } from '../settings/volume-settings.ts'
import type { AwsPrices } from './aws-prices.ts'
import { AGENT_TAG, type ListedInstance } from './decode.ts'
import type { SendEc2Request } from './ec2-client.ts'
import { ignoreError, PROPAGATION_MS } from './ec2-error.ts'
import { type Ec2Settings, encryptionOf } from './ec2-settings.ts'
import { readTokenPages } from './read-pages.ts'

const LABEL_TAG = 'muster-label'
/** The largest page that `DescribeVolumes` returns. */
const PAGE_SIZE = 500
/** The last letters of the device names that AWS recommends for data volumes, `/dev/sdf` to `/dev/sdp`. */
const DEVICE_LETTERS = [...'fghijklmnop']

const STATES: Readonly<Record<string, VolumeState>> = {
  creating: 'creating',
  available: 'ready',
  'in-use': 'ready',
  deleting: 'ending',
  error: 'failed',
}

/** `busy` means that a detachment waits for the guest to unmount the volume. */
const ATTACHMENT_STATES: Readonly<Record<string, VolumeAttachment['state']>> = {
  attached: 'attached',
  detaching: 'detaching',
  busy: 'detaching',
}

/**
 * Creates the operations on EBS volumes. The client token makes creates idempotent. A volume that is attached after the
 * launch is not deleted with its instance.
 */
export function createEbsVolumes(
  call: SendEc2Request,
  settings: Ec2Settings,
  getInstance: (id: string, signal: AbortSignal) => Promise<ListedInstance | undefined>,
  clock: Pick<Clock, 'now'>,
  prices: AwsPrices | undefined,
): CloudVolumes {
  /** New volumes that EC2 has not shown yet. */
  const created = new RecentIds<Volume & { readonly createdAt: number }>()
  /** Concurrent attachments would choose the same device name. */
  const perInstance = createKeyedMutex()
  const list = async (filter: Filter, signal: AbortSignal) => {
    const volumes = await readTokenPages(async (NextToken) => {
      const request = { Filters: [filter], MaxResults: PAGE_SIZE, ...(NextToken === undefined ? {} : { NextToken }) }
      const page = await call((ec2, options) => ec2.describeVolumes(request, options), signal)
      return { rows: (page.Volumes ?? []).flatMap(decodeVolume), next: page.NextToken || undefined }
    })
    return volumes.filter(({ tags }) => tags !== undefined)
  }

  return volumeOperations({
    isCreateRepeatable: true,
    catalog: async (signal) => ({
      price: volumePriceOf(settings) ?? (await prices?.volume(signal)),
      quota: { volumes: undefined, sizeGiB: undefined },
    }),
    async create({ tags, sizeGiB, flavor, zone: requested }, signal) {
      // The zone that would be chosen can change between attempts, and EC2 rejects a token with other parameters.
      const [previous] = await list({ Name: 'tag:Name', Values: [tags.name] }, signal)
      if (previous?.tags?.agent === tags.agent) return previous.id
      const zone = requested ?? (await chooseZone(call, settings, flavor, signal))
      const Tags = [
        { Key: 'Name', Value: tags.name },
        { Key: AGENT_TAG, Value: tags.agent },
        { Key: LABEL_TAG, Value: tags.label },
      ]
      const request = {
        AvailabilityZone: zone,
        Size: sizeGiB,
        VolumeType: settings.volume_type,
        ...encryptionOf(settings),
        ClientToken: tags.name,
        TagSpecifications: [{ ResourceType: 'volume' as const, Tags }],
      }
      const { VolumeId: id } = await call((ec2, options) => ec2.createVolume(request, options), signal)
      if (!id) throw new CloudError('ambiguous', 'EC2 accepted the request but did not return a volume ID')
      const state = 'creating'
      created.set(id, { id, tags, state, sizeGiB, zone, isShareable: false, attachments: [], createdAt: clock.now() })
      return id
    },
    async get(id, signal) {
      const request = call((ec2, options) => ec2.describeVolumes({ VolumeIds: [id] }, options), signal)
      const response = await ignoreError('InvalidVolume.NotFound', request)
      if (response === undefined) {
        const recent = created.get(id)
        return recent !== undefined && clock.now() - recent.createdAt < PROPAGATION_MS ? recent : undefined
      }
      const found = response.Volumes?.find(({ VolumeId }) => VolumeId === id)
      if (found !== undefined) return decodeVolume(found)[0]
      throw new CloudError('unavailable', `EC2's response did not include the requested volume ${id}`)
    },
    find: (name, signal) => list({ Name: 'tag:Name', Values: [name] }, signal),
    list: (signal) => list({ Name: 'tag-key', Values: [LABEL_TAG] }, signal),
    attach: ({ id: VolumeId }, InstanceId, signal) =>
      perInstance(InstanceId, async () => {
        const { deviceNames } = requireAttachable(InstanceId, await getInstance(InstanceId, signal))
        // `/dev/sdf` and `/dev/xvdf` are the same slot.
        const letter = DEVICE_LETTERS.find((one) => !deviceNames.some((name) => letterOf(name) === one))
        if (letter === undefined) throw new CloudError('invalid', `Machine ${InstanceId} has no free device name`)
        await call(
          (ec2, options) => ec2.attachVolume({ VolumeId, InstanceId, Device: `/dev/sd${letter}` }, options),
          signal,
        )
      }),
    async detach({ id: VolumeId }, InstanceId, signal) {
      await call((ec2, options) => ec2.detachVolume({ VolumeId, InstanceId }, options), signal)
    },
    async grow({ id: VolumeId }, Size, signal) {
      await call((ec2, options) => ec2.modifyVolume({ VolumeId, Size }, options), signal)
    },
    async delete({ id: VolumeId }, signal) {
      await call((ec2, options) => ec2.deleteVolume({ VolumeId }, options), signal)
      created.delete(VolumeId)
    },
  })
}

/** Returns the first zone that has the flavor, among those of the configured subnets or else of the default ones. */
async function chooseZone(call: SendEc2Request, { subnet }: Ec2Settings, flavor: string, signal: AbortSignal) {
  const { Subnets = [] } = await call((ec2, options) => ec2.describeSubnets({}, options), signal)
  const usable = Subnets.filter(({ SubnetId = '', DefaultForAz }) =>
    subnet.length > 0 ? subnet.includes(SubnetId) : DefaultForAz,
  )
  let zones = usable.flatMap(({ AvailabilityZone }) => AvailabilityZone ?? []).sort()
  if (zones.length > 1) {
    const request = {
      LocationType: 'availability-zone' as const,
      Filters: [{ Name: 'instance-type', Values: [flavor] }],
    }
    const response = await call((ec2, options) => ec2.describeInstanceTypeOfferings(request, options), signal)
    zones = zones.filter((zone) => response.InstanceTypeOfferings?.some(({ Location }) => Location === zone))
  }
  if (zones[0] !== undefined) return zones[0]
  throw new CloudError(
    'invalid',
    subnet.length > 0 && usable.length === 0
      ? `There is no subnet ${subnet.join(', ')}`
      : `No zone with a usable subnet has ${flavor}`,
    {
      hint: 'Set "subnet" to a subnet in the zone where the volume should be.',
    },
  )
}

function letterOf(device: string): string | undefined {
  return /^(?:\/dev\/)?(?:sd|xvd)([a-z]+)\d*$/.exec(device)?.[1]
}

/** Returns nothing for a volume that is deleted. */
function decodeVolume({ VolumeId: id, State = 'creating', Attachments = [], Tags = [], ...rest }: EbsVolume): Volume[] {
  if (!id || State === 'deleted') return []
  const tag = (key: string) => Tags.find(({ Key }) => Key === key)?.Value
  const attachments = Attachments.filter((attachment) => attachment.State !== 'detached').map(
    ({ InstanceId = '', State: status = 'attaching', Device = '' }): VolumeAttachment => {
      const letter = letterOf(Device)
      // Nitro instances have NVMe devices in any order, with the ID as serial number. Xen has none, but keeps the letter.
      const access = { type: 'device', serial: id.replace('-', ''), path: letter && `/dev/xvd${letter}` } as const
      return { instance: InstanceId, state: ATTACHMENT_STATES[status] ?? 'attaching', access }
    },
  )
  return [
    {
      id,
      tags: volumeTagsOf(tag('Name'), tag(AGENT_TAG), tag(LABEL_TAG)),
      state: STATES[State] ?? 'busy',
      sizeGiB: rest.Size ?? 0,
      zone: rest.AvailabilityZone,
      isShareable: false,
      attachments,
      createdAt: rest.CreateTime?.getTime(),
    },
  ]
}
