import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import { CloudError } from './cloud-error.ts'
import { isVolumeName } from './instance-name.ts'

/**
 * The volume operations of a driver. The rules of `Cloud` apply, and calls never run concurrently for the same volume.
 *
 * Only `delete` destroys a volume. A deleted instance can keep its volumes for a long time, so callers detach them.
 * Every change may resolve before it is complete, or be dropped later, so callers repeat it until `get` shows the
 * outcome.
 */
export interface CloudVolumes {
  /**
   * Whether `create` is idempotent: repeating it with the same tags returns the first volume. If false, a create whose
   * response was lost is followed by `find`, and a volume that appears late is a duplicate.
   */
  readonly isCreateRepeatable: boolean
  /** Returns the price and the remaining quota, or undefined if this account has no volume service. */
  catalog(signal: AbortSignal): Promise<VolumeCatalog | undefined>
  /** Creates one empty volume. Resolves with its ID as soon as the cloud has assigned one. */
  create(request: VolumeRequest, signal: AbortSignal): Promise<string>
  /** Finds the volumes with this name. After a lost create response there may be none, one or several. */
  find(name: string, signal: AbortSignal): Promise<readonly Volume[]>
  /** Gets one volume by ID. Undefined means that the cloud confirms it does not exist. */
  get(id: string, signal: AbortSignal): Promise<Volume | undefined>
  /** Lists the account's volumes that have Muster's tags, including those of other agents. It may be incomplete. */
  list(signal: AbortSignal): Promise<readonly Volume[]>
  /**
   * Attaches a volume to a running instance in its zone. Succeeds if it is already attached or attaching there.
   *
   * @throws {CloudError} conflict - another instance has it, and it is not shareable; unavailable - the volume or the
   * instance is not ready yet; invalid - either is gone, or they do not fit together
   */
  attach(id: string, instance: string, signal: AbortSignal): Promise<void>
  /** Detaches a volume from an instance. Succeeds if it is not attached there, also if either is gone. */
  detach(id: string, instance: string, signal: AbortSignal): Promise<void>
  /**
   * Grows a volume, attached or not. Succeeds without a change if it is that large already: a volume never shrinks.
   * The machine grows the filesystem.
   *
   * @throws {CloudError} unavailable - the volume is busy, or this cloud can only grow it while it is attached
   */
  grow(id: string, sizeGiB: number, signal: AbortSignal): Promise<void>
  /**
   * Deletes a volume and its data. Succeeds if it is already gone or being deleted.
   *
   * @throws {CloudError} conflict - it is attached
   */
  delete(id: string, signal: AbortSignal): Promise<void>
}

/** Tags that tie a volume to its record and agent. They are set atomically with its creation, and never change. */
export interface VolumeTags {
  /**
   * From `volumeName`. It is the idempotency token, so a volume that replaces a deleted one needs a new name: EC2
   * remembers tokens.
   */
  readonly name: string
  /** As in `InstanceTags`. */
  readonly agent: string
  /**
   * What the agent needs to recognize the volume after it has lost its journal, such as its account and its name
   * there. 1 to 160 characters from `A-Za-z0-9._:/@+=-`. Opaque to drivers.
   */
  readonly label: string
}

/** A request to create one volume. */
export interface VolumeRequest {
  readonly tags: VolumeTags
  /** A whole number. */
  readonly sizeGiB: number
  /** The flavor and image of the machines that will use it. They determine its zone on EC2, and its kind on Incus. */
  readonly flavor: string
  readonly image: string
  /** The zone of the service's other volumes, or of its running machine. By default the driver chooses. */
  readonly zone?: string | undefined
  /** Whether the volume belongs to a guest, so that the driver's settings for guests apply. @default false */
  readonly isGuest?: boolean
}

/**
 * The state of a volume according to its cloud.
 * - `creating`: it cannot be attached yet
 * - `ready`: it is usable, whether attached or not
 * - `busy`: it is growing, migrating or the like, or the cloud cannot determine its state
 * - `failed`: it is in the cloud's error state. If it was ever ready, its data may be intact
 * - `ending`: it is being deleted
 */
export type VolumeState = 'creating' | 'ready' | 'busy' | 'failed' | 'ending'

/** A volume as reported by its cloud. */
export interface Volume {
  readonly id: string
  /** Undefined if the volume never had Muster's tags, or they were removed. */
  readonly tags: VolumeTags | undefined
  readonly state: VolumeState
  /** The cloud's error text for a `failed` volume, truncated. */
  readonly error?: string | undefined
  /** It can exceed the requested size, because clouds round up. */
  readonly sizeGiB: number
  /** Pass it in `CreateRequest.zone`. Undefined if every instance of the account can attach the volume. */
  readonly zone: string | undefined
  /** Whether several instances can use it at once. True for the filesystem volumes of Incus containers. */
  readonly isShareable: boolean
  readonly attachments: readonly VolumeAttachment[]
  /** Epoch milliseconds, by the cloud's clock. */
  readonly createdAt: number | undefined
}

/** The use of a volume by one instance. */
export interface VolumeAttachment {
  /** Instance ID. Empty if the cloud has reserved the volume without saying for which instance. */
  readonly instance: string
  readonly state: 'attaching' | 'attached' | 'detaching'
  readonly access: VolumeAccess
}

/** How a machine finds an attached volume. */
export type VolumeAccess =
  | {
      /** A block device, which the machine formats and mounts. */
      readonly type: 'device'
      /** A part of the device's serial number, and so of the name of its link in `/dev/disk/by-id`. */
      readonly serial: string | undefined
      /** The device, for hypervisors that pass no serial number. It applies only if no device has `serial`. */
      readonly path: string | undefined
    }
  | {
      /** A folder that the cloud has mounted. Its files keep their owners from one machine to the next. */
      readonly type: 'folder'
      readonly path: string
    }

/** The price of volumes and the account's remaining quota. A value is undefined if it is unlimited or unknown. */
export interface VolumeCatalog {
  /** Per GiB and month. */
  readonly price: Price | undefined
  readonly quota: { readonly volumes: number | undefined; readonly sizeGiB: number | undefined }
}

/** The folder in a machine below which clouds mount folder volumes, each under its `VolumeTags.name`. */
export const VOLUME_FOLDERS = '/mnt/muster'

const LABEL = /^[\w.:/@+=-]{1,160}$/

/** Whether a string is valid as `VolumeTags.label`. */
export function isVolumeLabel(text: string): boolean {
  return LABEL.test(text)
}

/** Returns the tags of a volume, or undefined unless these values are a complete and valid set. */
export function volumeTagsOf(name = '', agent = '', label = ''): VolumeTags | undefined {
  return isVolumeName(name) && agent !== '' && isVolumeLabel(label) ? { name, agent, label } : undefined
}

/** The part of a driver that `volumeOperations` builds on. Its changes are called only if the volume needs them. */
export interface VolumeDriver<T extends Volume>
  extends Pick<CloudVolumes, 'isCreateRepeatable' | 'catalog' | 'create' | 'list'>,
    Partial<Pick<CloudVolumes, 'find'>> {
  get(id: string, signal: AbortSignal): Promise<T | undefined>
  attach(volume: T, instance: string, signal: AbortSignal): Promise<void>
  detach(volume: T, instance: string, signal: AbortSignal): Promise<void>
  grow(volume: T, sizeGiB: number, signal: AbortSignal): Promise<void>
  delete(volume: T, signal: AbortSignal): Promise<void>
}

/**
 * Builds idempotent volume operations that refuse what could lose data. Clouds differ in whether they refuse to shrink
 * a volume, to delete an attached one or to attach it twice, so none of them is relied on.
 */
export function volumeOperations<T extends Volume>(driver: VolumeDriver<T>): CloudVolumes {
  const { isCreateRepeatable, catalog, get, list } = driver
  const getExisting = async (action: string, id: string, signal: AbortSignal) => {
    const volume = await get(id, signal)
    if (volume !== undefined && volume.state !== 'ending') return volume
    throw new CloudError('invalid', `Cannot ${action} volume ${id}: it has been deleted`)
  }
  const attachmentOf = (volume: T | undefined, instance: string) =>
    volume?.attachments.find((attachment) => attachment.instance === instance)
  /** Ignores the failure of a change whose goal is reached anyway, as when the cloud has just made it by itself. */
  const unless =
    (isDone: (volume: T | undefined) => boolean, id: string, signal: AbortSignal) => async (error: unknown) => {
      if (!(await get(id, signal).then(isDone, () => false))) throw error
    }
  return {
    isCreateRepeatable,
    catalog,
    get,
    list,
    find: driver.find ?? (async (name, signal) => (await list(signal)).filter(({ tags }) => tags?.name === name)),
    async create(request, signal) {
      const { sizeGiB, tags } = request
      requireSize(sizeGiB)
      if (!isVolumeLabel(tags.label)) throw new CloudError('invalid', `"${tags.label}" is not a valid volume label`)
      return await driver.create(request, signal)
    },
    async attach(id, instance, signal) {
      const volume = await getExisting('attach', id, signal)
      const attachment = attachmentOf(volume, instance)
      if (attachment?.state === 'detaching') throw notYetError('attach', id, 'detaching')
      if (attachment !== undefined) return
      if (!volume.isShareable) requireDetached('attach', volume)
      requireReady('attach', volume)
      await driver.attach(volume, instance, signal)
    },
    async detach(id, instance, signal) {
      const volume = await get(id, signal)
      if (volume === undefined || (attachmentOf(volume, instance)?.state ?? 'detaching') === 'detaching') return
      const isDetached = (current: T | undefined) => attachmentOf(current, instance) === undefined
      await driver.detach(volume, instance, signal).catch(unless(isDetached, id, signal))
    },
    async grow(id, sizeGiB, signal) {
      requireSize(sizeGiB)
      const volume = await getExisting('grow', id, signal)
      if (volume.sizeGiB >= sizeGiB) return
      requireReady('grow', volume)
      await driver.grow(volume, sizeGiB, signal)
    },
    async delete(id, signal) {
      const volume = await get(id, signal)
      if (volume === undefined || volume.state === 'ending') return
      requireDetached('delete', volume)
      if (volume.state === 'creating') throw notYetError('delete', id, volume.state)
      await driver.delete(volume, signal).catch(unless((current) => current === undefined, id, signal))
    },
  }
}

/**
 * Checks that an instance can take a volume now. Clouds refuse that during a boot with errors that look permanent.
 *
 * @throws {CloudError} invalid - it is gone; unavailable - it is neither running nor stopped
 */
export function requireAttachable<T extends { readonly state: string }>(id: string, instance: T | undefined): T {
  if (instance === undefined || instance.state === 'ending')
    throw new CloudError('invalid', `Cannot attach a volume to machine ${id}: it has been deleted`)
  if (instance.state === 'running' || instance.state === 'stopped') return instance
  throw new CloudError('unavailable', `Cannot attach a volume to machine ${id} yet: it is ${instance.state}`)
}

function requireSize(sizeGiB: number): void {
  if (!Number.isSafeInteger(sizeGiB) || sizeGiB < 1)
    throw new CloudError('invalid', `A volume's size must be a whole number of GiB, not ${sizeGiB}`)
}

function requireDetached(action: string, { id, attachments: [attachment] }: Volume): void {
  if (attachment === undefined) return
  if (attachment.instance === '') throw notYetError(action, id, attachment.state)
  throw new CloudError('conflict', `Cannot ${action} volume ${id}: it is attached to machine ${attachment.instance}`)
}

function requireReady(action: string, { id, state, error }: Volume): void {
  if (state === 'failed') {
    throw new CloudError('invalid', `Cannot ${action} volume ${id}, which has failed: ${error ?? 'no reason given'}`, {
      hint: "Ask the cloud's operators to reset its state. Its data may be intact.",
    })
  }
  if (state !== 'ready') throw notYetError(action, id, state)
}

function notYetError(action: string, id: string, state: string): CloudError {
  return new CloudError('unavailable', `Cannot ${action} volume ${id} yet: it is still ${state}`)
}
