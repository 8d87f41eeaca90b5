import { formatVolumeLabel, parseVolumeLabel } from '@muster/clouds/cloud/volume-label.ts'
import type { Volume, VolumeAttachment, VolumeRequest } from '@muster/clouds/cloud/volumes.ts'
import type { ClusterOwner } from '../access/cloud-users.ts'

/** The agent's record of one volume. It is persisted, and outlives the clusters that use the volume. */
export interface VolumeRecord {
  /** See `VolumeId`. For a volume that this agent creates, it is also the name in its tags. */
  readonly id: string
  /** Its name in its account, such as `lab.home`. */
  readonly name: string
  /** The account that it belongs to. The login and the groups are those of its last deployment. */
  readonly account: ClusterOwner
  readonly phase: VolumePhase
  /** When the phase began, or the last create request was sent. All times are epoch milliseconds. */
  readonly since: number
  readonly createdAt: number
  /** The exact create request, because clouds reject a reused idempotency token with a different one. */
  readonly request?: Omit<VolumeRequest, 'tags'>
  /** The volume as the cloud last reported it. Absent until the cloud has assigned an ID, and once it is lost. */
  readonly volume?: ObservedVolume | undefined
  /** The size that it is being created with or grown to. It counts against the limits before the cloud reports it. */
  readonly reservedGiB: number
  /** Whether a machine may format it. */
  readonly isNew: boolean
  /** The cluster that has it, or had it last. It changes only once no machine of the previous one is left. */
  readonly cluster?: { readonly id: string; readonly name: string; readonly service: string }
  /** The instance that may be writing to it as its service's machine. It is persisted before the attach request. */
  readonly writer?: string | undefined
  /** Who has ordered its deletion. `agent`: it failed while it was being created. */
  readonly deletedBy?: 'owner' | 'cloud-owner' | 'agent'
  /** The time up to which its costs have been charged. */
  readonly billedUntil: number
}

/** A volume without its tags. */
export type ObservedVolume = Omit<Volume, 'tags' | 'createdAt'>

/**
 * The lifecycle phases of a volume.
 * - `pending`: nothing exists in the cloud
 * - `requested`: a create request may have been sent, and its outcome is unknown
 * - `creating`: the cloud has assigned an ID, but the volume has never been usable
 * - `found`: a list showed it without a record, and a `get` has yet to confirm that
 * - `ready`: it exists, and may hold data
 * - `deleting`: waiting for the cloud to confirm that it is gone
 * - `lost`: it is gone, although its owner did not delete it
 */
export type VolumePhase = 'pending' | 'requested' | 'creating' | 'found' | 'ready' | 'deleting' | 'lost'

/** The label that identifies a volume's account and name in its tags, for an agent that has lost its journal. */
export function labelOf({ account, name }: Pick<VolumeRecord, 'account' | 'name'>): string {
  return formatVolumeLabel({ owner: account.owner, name })
}

/** The inverse of `labelOf`. Undefined for any other text. */
export function parseLabel(label: string): Pick<VolumeRecord, 'account' | 'name'> | undefined {
  const identity = parseVolumeLabel(label)
  return identity && { account: { owner: identity.owner, login: '', groups: [] }, name: identity.name }
}

/** The size that counts against limits, in GiB. */
export function countedGiB({ phase, volume, reservedGiB }: VolumeRecord): number {
  return phase === 'lost' ? 0 : Math.max(volume?.sizeGiB ?? 0, reservedGiB)
}

/** The volume's attachment to an instance, in any state. */
export function attachmentTo({ volume }: VolumeRecord, instance: string | undefined): VolumeAttachment | undefined {
  return volume?.attachments.find((attachment) => attachment.instance === instance)
}

/** Whether machines can use a volume. One that is growing can be used. */
export function isUsable({ phase, volume }: VolumeRecord): boolean {
  return phase === 'ready' && (volume?.state === 'ready' || volume?.state === 'busy')
}

/**
 * The record that a name refers to. A create that was duplicated or took effect late, or a copy made at the provider,
 * gives a name several volumes. The one that a cluster has had wins, then one that is attached, then the oldest.
 */
export function findVolume(records: ReadonlyMap<string, VolumeRecord>, label: string): VolumeRecord | undefined {
  const rank = ({ phase, cluster, volume }: VolumeRecord) => {
    if (phase === 'pending') return 3
    return cluster !== undefined ? 0 : (volume?.attachments.length ?? 0) > 0 ? 1 : 2
  }
  return [...records.values()]
    .filter((record) => labelOf(record) === label)
    .toSorted((left, right) => rank(left) - rank(right) || left.createdAt - right.createdAt)[0]
}
