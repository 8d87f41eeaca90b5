import type { ListFault } from '../drivers/bad-responses.ts'

/** Time advances only with requests, so tests never wait and do not depend on system load. */
const STEP_MS = 5_000
const BOOT_MS = 10_000
const SHUTDOWN_MS = 10_000

/** The state of a fake machine. */
export type PlayedState = 'starting' | 'running' | 'failed' | 'ending'

/** A machine in a fake cloud. `request` is its create request. */
export interface PlayedMachine<T> {
  readonly id: string
  readonly number: number
  readonly request: T
  readonly createdAt: number
  /** Whether it exists only to report that the quota is exceeded. */
  readonly isOverLimit: boolean
  removedAt: number | undefined
}

/** Controls with which tests change a running fake cloud. */
export interface CloudControls<T> {
  machines(): readonly PlayedMachine<T>[]
  /** Sets the instance quota. Exceeding it is reported immediately, or by a machine that fails shortly after. */
  limit(count: number | undefined, isReportedLate?: boolean): void
  /** Lists omit machines younger than this, and those with the given IDs. */
  delayLists(ms: number): void
  hide(ids: readonly string[]): void
  pageSize(count: number): void
  spoilLists(fault: ListFault | undefined): void
}

/** The machines of a fake account, independent of the API. */
export class PlayedMachines<T> implements CloudControls<T> {
  readonly #all = new Map<string, PlayedMachine<T>>()
  #time = 0
  #most = Number.POSITIVE_INFINITY
  #isReportedLate = false
  #listDelayMs = 0
  #hidden: readonly string[] = []
  #pageRows = 1000
  #listFault: ListFault | undefined

  /** Called once for each request. */
  tick(): void {
    this.#time += STEP_MS
  }

  /** @returns the new machine; undefined if the quota is exceeded and reported immediately */
  add(idOf: (number: number) => string, request: T): PlayedMachine<T> | undefined {
    const isFull = this.machines().length >= this.#most
    if (isFull && !this.#isReportedLate) return undefined
    const number = this.#all.size + 1
    const id = idOf(number)
    const machine = { id, number, request, createdAt: this.#time, isOverLimit: isFull, removedAt: undefined }
    this.#all.set(id, machine)
    return machine
  }

  /** Returns an existing machine. Deleted machines remain visible for a while. */
  get(id: string): PlayedMachine<T> | undefined {
    return this.machines().find((machine) => machine.id === id)
  }

  remove(machine: PlayedMachine<T>): void {
    machine.removedAt ??= this.#time
  }

  stateOf({ createdAt, removedAt, isOverLimit }: PlayedMachine<T>): PlayedState {
    if (removedAt !== undefined) return 'ending'
    if (this.#time - createdAt < BOOT_MS) return 'starting'
    return isOverLimit ? 'failed' : 'running'
  }

  machines(): readonly PlayedMachine<T>[] {
    return [...this.#all.values()].filter(({ removedAt = this.#time }) => this.#time - removedAt < SHUTDOWN_MS)
  }

  /** Machines that lists show now. */
  listed(): readonly PlayedMachine<T>[] {
    const isLate = ({ createdAt }: PlayedMachine<T>) => this.#time - createdAt < this.#listDelayMs
    return this.machines().filter((machine) => !isLate(machine) && !this.#hidden.includes(machine.id))
  }

  /** Returns the actual page size for a requested size. */
  rowsOfPage(count: number): number {
    return Math.min(count, this.#pageRows)
  }

  /**
   * A page of a list.
   *
   * @param invented - a row that does not exist, for lists that never end
   */
  page<R>(rows: readonly R[], start: number, count: number, invented: (number: number) => R): readonly R[] {
    if (this.#listFault === undefined) return rows.slice(start, start + this.rowsOfPage(count))
    const first = this.#listFault === 'never ends' ? start : 0
    return Array.from({ length: 1000 }, (_, at) => invented(first + at))
  }

  /** Whether a list claims to have more than the rows that were given. */
  get isEndless(): boolean {
    return this.#listFault !== undefined
  }

  limit(count: number | undefined, isReportedLate = false): void {
    this.#most = count ?? Number.POSITIVE_INFINITY
    this.#isReportedLate = isReportedLate
  }

  delayLists(ms: number): void {
    this.#listDelayMs = ms
  }

  hide(ids: readonly string[]): void {
    this.#hidden = ids
  }

  pageSize(count: number): void {
    this.#pageRows = count
  }

  spoilLists(fault: ListFault | undefined): void {
    this.#listFault = fault
  }
}
