import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { CloudOrderResponse } from '@muster/protocol/wire/clusters/cloud-machines.ts'
import type { DeployedCloud } from '@muster/protocol/wire/clusters/deployments.ts'
import type { VolumeReport } from '@muster/protocol/wire/clusters/volumes.ts'
import { formatPrice } from '../costs/format-costs.ts'
import { formatVolumeCost } from '../costs/volume-costs.ts'
import { CloudOrderError, type OrderClient, sendCloudOrder } from './cloud-machines.ts'

/** A volume with its cloud. */
export interface CloudVolume extends VolumeReport {
  /** `NAME` or `OWNER/NAME`, or its name in a cluster's definition. */
  readonly cloud: string
  /** False if the cloud's agent is offline, so that this is its last report. */
  readonly isCurrent: boolean
}

/** A volume as an account sees it in the list of all its clouds. */
export interface ListedVolume extends CloudVolume {
  readonly cloudId: string
  /** What commands accept: its name, or `USER/NAME` for a guest's volume in one's own cloud. */
  readonly reference: string
  readonly isOwn: boolean
}

/** The account's volumes in these clouds, and those of the guests in its own. Its own come first. */
export function listVolumes(clouds: readonly Cloud[], accountId: string): readonly ListedVolume[] {
  return clouds
    .flatMap((cloud) =>
      (cloud.report?.volumes ?? []).map((volume): ListedVolume => {
        const isOwn = volume.account === accountId
        const reference = isOwn ? volume.name : `${volume.user ?? volume.account}/${volume.name}`
        return { ...volume, cloud: referenceOf(cloud), cloudId: cloud.id, isCurrent: cloud.isOnline, reference, isOwn }
      }),
    )
    .toSorted(
      (left, right) => Number(right.isOwn) - Number(left.isOwn) || compareStrings(left.reference, right.reference),
    )
}

/** The volumes that a cluster has, or was the last to have. */
export function volumesOfCluster({ clouds }: { readonly clouds: readonly DeployedCloud[] }): readonly CloudVolume[] {
  return clouds.flatMap(({ name: cloud, isOnline, volumes = [] }) =>
    volumes.map((volume) => ({ ...volume, cloud, isCurrent: isOnline })),
  )
}

/** Whether a volume exists in its cloud, and so costs money. */
export function isStored({ state }: VolumeReport): boolean {
  return state !== 'pending' && state !== 'lost'
}

/** Whether deleting a volume can destroy files. */
export function mayHaveData({ state }: Pick<VolumeReport, 'state'>): boolean {
  return state !== 'lost' && state !== 'deleting'
}

/** The volumes that are left once a cluster is deleted. */
export function keptVolumes(deployment: Parameters<typeof volumesOfCluster>[0] | undefined): readonly CloudVolume[] {
  return volumesOfCluster(deployment ?? { clouds: [] }).filter((volume) => isStored(volume) && mayHaveData(volume))
}

/** Says which volumes outlive a cluster, and what they cost. Undefined if there are none. */
export function formatKeptVolumes(volumes: readonly CloudVolume[]): string | undefined {
  if (volumes.length === 0) return undefined
  const names = volumes.map(({ name, sizeGiB, cloud }) => `${name} (${sizeGiB} GiB in ${cloud})`).join(', ')
  const subject =
    volumes.length === 1
      ? '1 volume is kept with its data'
      : `${formatCount(volumes.length, 'volume')} are kept with their data`
  return `${subject}: ${names}. Cost: ${formatVolumeCost(volumes)}.`
}

/** Formats a volume's state with its cluster and machine: `in use by lab, on head-0`. */
export function formatVolumeState({ state, cluster, machine, isCurrent }: CloudVolume): string {
  const details: Partial<Record<VolumeReport['state'], string>> = {
    'in-use': `in use by ${cluster?.name}${machine === undefined ? ', not attached' : `, on ${machine}`}`,
    kept: machine === undefined ? 'kept' : `kept, still on ${machine} of ${cluster?.name}`,
    duplicate: 'unused duplicate',
  }
  return `${details[state] ?? state}${isCurrent ? '' : ' (last known: its agent is offline)'}`
}

/** The header and rows of a table of volumes, for terminals. */
export function volumeTable(
  volumes: readonly (CloudVolume & { readonly reference?: string })[],
): readonly [readonly string[], readonly (readonly string[])[]] {
  const rows = volumes.map((volume) => [
    volume.reference ?? volume.name,
    volume.zone === undefined ? volume.cloud : `${volume.cloud} (${volume.zone})`,
    `${volume.sizeGiB} GiB`,
    volume.price === undefined ? '' : formatPrice(volume.price),
    formatVolumeState(volume),
    volume.providerId ?? '',
  ])
  return [['VOLUME', 'CLOUD', 'SIZE', 'PRICE PER MONTH', 'STATE', 'PROVIDER ID'], rows]
}

/**
 * Finds one volume.
 *
 * @param reference - `NAME`, `USER/NAME`, its ID or the provider's ID
 * @throws {CloudOrderError} no-such-volume, ambiguous-volume
 */
export function selectVolume(volumes: readonly ListedVolume[], reference: string): ListedVolume {
  const matches = volumes.filter((volume) => [volume.reference, volume.id, volume.providerId].includes(reference))
  const [match, other] = matches
  if (match === undefined) {
    throw new CloudOrderError('no-such-volume', `There is no volume ${reference}`, {
      hint: 'Use a name from "muster volume list".',
    })
  }
  if (other === undefined) return match
  throw new CloudOrderError('ambiguous-volume', `Several volumes are named ${reference}`, {
    hint: `Use an ID: ${matches.map((one) => `${one.id} (${one.cloud}, ${formatVolumeState(one)})`).join(', ')}.`,
  })
}

/** Whether a volume's agent would refuse to delete it for its owner. It makes an exception for one that is broken. */
export function isInUse({ isOwn, state, problem }: ListedVolume): boolean {
  return isOwn && state === 'in-use' && problem === undefined
}

/** The refusal to delete a volume that a cluster uses. */
export function volumeInUseError(name: string, cluster: string): CloudOrderError {
  return new CloudOrderError('not-possible', `${name} is in use by the cluster ${cluster}`, {
    hint: `Remove it from the definition and deploy that, or run "muster down ${cluster}".`,
  })
}

/**
 * Orders a volume's agent to delete it. It is gone once the agent no longer reports it as `deleting`. If it `mayHaveData`,
 * the user must have confirmed the loss.
 *
 * @param now - epoch milliseconds
 * @throws {CloudOrderError} unknown-client, expired, not-possible; {ApiError} agent-silent
 */
export async function deleteVolume(
  client: OrderClient,
  volume: Pick<ListedVolume, 'cloudId' | 'id' | 'name' | 'account' | 'state'>,
  now: number,
  signal?: AbortSignal,
): Promise<void> {
  const { cloudId, id, name, account } = volume
  const request = { type: 'delete-volume', volume: id, name, account, deleteData: mayHaveData(volume) } as const
  const response = await sendCloudOrder(client, { cloudId, request, now, signal }, CloudOrderResponse)
  if (response.type !== 'rejected') return
  const { code, message, hint } = response
  throw new CloudOrderError(code, message, hint === undefined ? {} : { hint })
}
