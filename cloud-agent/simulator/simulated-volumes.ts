import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import {
  type CloudVolumes,
  VOLUME_FOLDERS,
  type Volume,
  type VolumeAttachment,
  type VolumeRequest,
  type VolumeTags,
  volumeOperations,
} from '@muster/clouds/cloud/volumes.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { foreignVolumes, rejectIfForeign } from './foreign-resources.ts'

/** Faults that simulated volumes inject. Probabilities range from 0 to 1, and everything defaults to 0. */
export interface VolumeFaults {
  /** Probability that a change takes effect but its response is lost. */
  readonly lostResponses?: number
  /** Probability that a change fails with 503 and has no effect. */
  readonly refusals?: number
  /** Probability that an attach, detach, grow or delete is accepted and then dropped. */
  readonly droppedChanges?: number
  /** Maximum time that a change takes, including the detachment from a deleted instance. */
  readonly changeDelayMs?: number
  /** Maximum delay before a new volume appears in `list` and `find`. */
  readonly listDelayMs?: number
  /** Probability that `list` or `find` omits a volume. */
  readonly omissions?: number
  /** Probability that a new volume ends in the error state. */
  readonly badVolumes?: number
  /** Probability that a create that is not repeatable yields two volumes, as when a proxy retries it. */
  readonly duplicates?: number
}

/** The cloud around simulated volumes. */
export interface VolumeWorld {
  /** Epoch milliseconds. It must not decrease. */
  now(): number
  /** Returns an instance, or undefined if it is gone. */
  instance(id: string): { readonly state: string; readonly zone?: string | undefined } | undefined
  /** Required for faults. */
  readonly random?: Random
  readonly faults?: VolumeFaults
  /** @default true */
  readonly isCreateRepeatable?: boolean
}

/** A volume in a simulated cloud. */
export interface SimulatedVolume {
  readonly id: string
  readonly tags: VolumeTags
  readonly zone: string | undefined
  readonly isShareable: boolean
  readonly createdAt: number
  /** Whether the cloud created it as an unrequested duplicate. */
  readonly isDuplicate: boolean
  readonly listedFrom: number
  state: Volume['state'] | 'gone'
  sizeGiB: number
  /** By instance ID. */
  readonly attachments: Map<string, VolumeAttachment['state']>
}

/**
 * The volumes of an in-process cloud. Changes take time, responses get lost and lists are stale. The driver also sees
 * the volumes of another owner.
 */
export class SimulatedVolumes {
  /** Every volume ever created, by ID, as of the last call. */
  readonly all = new Map<string, SimulatedVolume>()
  /** The driver interface. */
  readonly driver: CloudVolumes
  /** Maximum total size in the account. */
  quotaGiB = Number.POSITIVE_INFINITY
  /** Price in EUR per GiB and month. */
  price: number | undefined
  /** The zones that new volumes go to, in turn. Empty for a cloud without zones. */
  zones: readonly string[] = []
  /** Whether new volumes are shareable folders, as for Incus containers, instead of block devices. */
  isShareable = false
  readonly #world: VolumeWorld
  #pending: { readonly at: number; readonly finish: () => void }[] = []

  constructor(world: VolumeWorld) {
    this.#world = world
    const foreign = () => foreignVolumes(this.all.values().next().value?.tags)
    this.driver = volumeOperations({
      isCreateRepeatable: world.isCreateRepeatable ?? true,
      catalog: async () => ({
        price: this.price === undefined ? undefined : { amount: this.price, currency: 'EUR' },
        quota: { volumes: undefined, sizeGiB: Number.isFinite(this.quotaGiB) ? this.#freeGiB() : undefined },
      }),
      create: async (request) => this.#request(() => this.#create(request)),
      get: async (id) => [...this.existing(), ...foreign()].find((volume) => volume.id === id),
      list: async () => [
        ...this.existing().filter(
          ({ id }) => this.#volume(id).listedFrom <= world.now() && !this.#happens(world.faults?.omissions),
        ),
        ...foreign(),
      ],
      attach: async ({ id }, instance) => this.#request(() => this.#attach(this.#volume(id), instance)),
      detach: async ({ id }, instance) => this.#request(() => this.#detach(this.#volume(id), instance)),
      grow: async ({ id }, sizeGiB) => this.#request(() => this.#grow(this.#volume(id), sizeGiB)),
      delete: async ({ id }) => this.#request(() => this.#delete(this.#volume(id))),
    })
  }

  /** Returns the volumes as they really are. */
  existing(): readonly Volume[] {
    const volumes = [...this.all.values()]
    for (const { attachments } of volumes) {
      for (const [instance, state] of attachments) {
        if (state === 'detaching' || this.#world.instance(instance) !== undefined) continue
        attachments.set(instance, 'detaching')
        this.#later(() => attachments.delete(instance))
      }
    }
    const now = this.#world.now()
    const due = this.#pending.filter(({ at }) => at <= now)
    this.#pending = this.#pending.filter(({ at }) => at > now)
    for (const { finish } of due) finish()
    return volumes.flatMap(toVolume)
  }

  #request<T>(change: () => T): T {
    if (this.#happens(this.#world.faults?.refusals)) throw new CloudError('unavailable', 'The cloud returned 503')
    const result = change()
    if (this.#happens(this.#world.faults?.lostResponses)) throw new CloudError('ambiguous', 'The response was lost')
    return result
  }

  #create(request: VolumeRequest): string {
    // Like EC2, the cloud remembers the token of a deleted volume.
    const earlier = [...this.all.values()].find(({ tags }) => tags.name === request.tags.name)
    if (this.driver.isCreateRepeatable && earlier !== undefined) return earlier.id
    this.#requireQuota(request.sizeGiB)
    const id = this.#add(request, false)
    if (!this.driver.isCreateRepeatable && this.#happens(this.#world.faults?.duplicates)) this.#add(request, true)
    return id
  }

  #add({ tags, sizeGiB, zone }: VolumeRequest, isDuplicate: boolean): string {
    const now = this.#world.now()
    const volume: SimulatedVolume = {
      id: `volume-${this.all.size + 1}`,
      tags,
      zone: zone ?? this.zones[this.all.size % this.zones.length],
      isShareable: this.isShareable,
      createdAt: now,
      isDuplicate,
      listedFrom: now + this.#delay(this.#world.faults?.listDelayMs),
      state: 'creating',
      sizeGiB,
      attachments: new Map(),
    }
    this.all.set(volume.id, volume)
    this.#later(() => {
      volume.state = this.#happens(this.#world.faults?.badVolumes) ? 'failed' : 'ready'
    })
    return volume.id
  }

  #attach({ zone, attachments }: SimulatedVolume, id: string): void {
    rejectIfForeign('attach a volume to', id)
    const instance = this.#world.instance(id)
    if (instance === undefined || instance.state === 'ending')
      throw new CloudError('invalid', `There is no machine ${id}`)
    if (instance.state === 'starting') throw new CloudError('unavailable', `Machine ${id} is still starting`)
    if (zone !== undefined && instance.zone !== zone) throw new CloudError('invalid', `Machine ${id} is not in ${zone}`)
    attachments.set(id, 'attaching')
    this.#later(() => {
      if (attachments.get(id) !== 'attaching') return
      if (this.#isDropped()) attachments.delete(id)
      else attachments.set(id, 'attached')
    })
  }

  #detach({ attachments }: SimulatedVolume, id: string): void {
    attachments.set(id, 'detaching')
    this.#later(() => (this.#isDropped() ? attachments.set(id, 'attached') : attachments.delete(id)))
  }

  #grow(volume: SimulatedVolume, sizeGiB: number): void {
    this.#requireQuota(sizeGiB - volume.sizeGiB)
    volume.state = 'busy'
    this.#later(() => {
      if (volume.state === 'busy') Object.assign(volume, { state: 'ready' }, this.#isDropped() ? {} : { sizeGiB })
    })
  }

  #delete(volume: SimulatedVolume): void {
    const before = volume.state === 'busy' ? 'ready' : volume.state
    volume.state = 'ending'
    this.#later(() => {
      volume.state = this.#isDropped() ? before : 'gone'
    })
  }

  #requireQuota(sizeGiB: number): void {
    if (sizeGiB > this.#freeGiB()) throw new CloudError('quota', `The account is limited to ${this.quotaGiB} GiB`)
  }

  #freeGiB(): number {
    return this.existing().reduce((free, { sizeGiB }) => Math.max(0, free - sizeGiB), this.quotaGiB)
  }

  #volume(id: string): SimulatedVolume {
    rejectIfForeign('change', id)
    const volume = this.all.get(id)
    if (volume === undefined) throw new Error(`there is no volume ${id}`)
    return volume
  }

  #later(finish: () => void): void {
    this.#pending.push({ at: this.#world.now() + this.#delay(this.#world.faults?.changeDelayMs), finish })
  }

  #delay(maxMs = 0): number {
    return maxMs === 0 ? 0 : (this.#world.random?.fraction() ?? 1) * maxMs
  }

  #isDropped(): boolean {
    return this.#happens(this.#world.faults?.droppedChanges)
  }

  #happens(probability = 0): boolean {
    return probability > 0 && (this.#world.random?.fraction() ?? 0) < probability
  }
}

function toVolume({ id, tags, zone, isShareable, createdAt, state, sizeGiB, attachments }: SimulatedVolume): Volume[] {
  if (state === 'gone') return []
  const access = isShareable
    ? ({ type: 'folder', path: `${VOLUME_FOLDERS}/${tags.name}` } as const)
    : ({ type: 'device', serial: id, path: undefined } as const)
  const attached = [...attachments].map(([instance, state]) => ({ instance, state, access }))
  const error = state === 'failed' ? 'no storage backend has space' : undefined
  return [{ id, tags, zone, isShareable, createdAt, state, error, sizeGiB, attachments: attached }]
}
