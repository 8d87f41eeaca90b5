import { FIRST_FOREIGN_NUMBER, type PlayedMachines } from './fake-machines.ts'

/** Time that every change takes. It is longer than one request. */
const CHANGE_MS = 12_000

/** A volume in a fake cloud. `request` is its create request. */
export interface FakeVolume<T> {
  readonly id: string
  readonly request: T
  sizeGiB: number
  /** The machine that has it or is getting it, and its position among that machine's disks, from 1. */
  attachment: { readonly machine: string; readonly slot: number } | undefined
  /** The change in progress. */
  change: 'create' | 'attach' | 'detach' | 'grow' | 'delete' | undefined
}

/** The volumes of a fake account, independent of the API. */
export class FakeVolumes<T> {
  /** The account's quota. */
  limitGiB: number | undefined
  /** Whether a volume stays attached when its machine is gone. */
  keepsAttachments = false
  /** The detached volumes of another owner. The API shows them, but `all` and the quota leave them out. */
  readonly foreign: FakeVolume<T>[] = []
  readonly #machines: Pick<PlayedMachines<unknown>, 'time' | 'get'>
  readonly #all = new Map<string, FakeVolume<T>>()
  readonly #pending = new Map<FakeVolume<T>, { readonly at: number; readonly finish: () => void }>()
  #count = 0

  constructor(machines: Pick<PlayedMachines<unknown>, 'time' | 'get'>) {
    this.#machines = machines
  }

  /** Returns the volumes that exist now. */
  all(): readonly FakeVolume<T>[] {
    for (const [volume, { at, finish }] of this.#pending) {
      if (at > this.#machines.time) continue
      this.#pending.delete(volume)
      volume.change = undefined
      finish()
    }
    for (const volume of this.#all.values()) {
      const isOrphaned = this.#machines.get(volume.attachment?.machine ?? '') === undefined
      if (isOrphaned && !this.keepsAttachments) volume.attachment = undefined
    }
    return [...this.#all.values()]
  }

  /** Returns the volumes that lists show. */
  listed(): readonly FakeVolume<T>[] {
    return [...this.foreign, ...this.all()]
  }

  get(id: string): FakeVolume<T> | undefined {
    return this.listed().find((volume) => volume.id === id)
  }

  /** Returns the volumes of a machine. */
  of(machine: string): readonly FakeVolume<T>[] {
    return this.all().filter(({ attachment }) => attachment?.machine === machine)
  }

  get usedGiB(): number {
    return this.all().reduce((sum, { sizeGiB }) => sum + sizeGiB, 0)
  }

  /** @returns the new volume, or undefined if it exceeds the quota */
  add(idOf: (number: number) => string, request: T, sizeGiB: number): FakeVolume<T> | undefined {
    if (this.usedGiB + sizeGiB > (this.limitGiB ?? Number.POSITIVE_INFINITY)) return undefined
    this.#count += 1
    const volume = { id: idOf(this.#count), request, sizeGiB, attachment: undefined, change: undefined }
    this.#all.set(volume.id, volume)
    this.#begin(volume, 'create', () => undefined)
    return volume
  }

  addForeign(idOf: (number: number) => string, request: T): void {
    const id = idOf(FIRST_FOREIGN_NUMBER + this.foreign.length)
    this.foreign.push({ id, request, sizeGiB: 1, attachment: undefined, change: undefined })
  }

  attach(volume: FakeVolume<T>, machine: string, slot = this.#freeSlot(machine)): void {
    volume.attachment = { machine, slot }
    this.#begin(volume, 'attach', () => undefined)
  }

  detach(volume: FakeVolume<T>): void {
    this.#begin(volume, 'detach', () => Object.assign(volume, { attachment: undefined }))
  }

  grow(volume: FakeVolume<T>, sizeGiB: number): void {
    this.#begin(volume, 'grow', () => Object.assign(volume, { sizeGiB }))
  }

  remove(volume: FakeVolume<T>): void {
    this.#begin(volume, 'delete', () => this.#all.delete(volume.id))
  }

  #freeSlot(machine: string): number {
    return Math.max(0, ...this.of(machine).map(({ attachment }) => attachment?.slot ?? 0)) + 1
  }

  #begin(volume: FakeVolume<T>, change: FakeVolume<T>['change'], finish: () => void): void {
    volume.change = change
    this.#pending.set(volume, { at: this.#machines.time + CHANGE_MS, finish })
  }
}
