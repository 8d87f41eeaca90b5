import type { ListFault } from '../drivers/bad-responses.ts'

/** Time advances only with requests, so tests never wait and do not depend on system load. */
const STEP_MS = 5_000
const BOOT_MS = 10_000
const SHUTDOWN_MS = 10_000
/** The resources of another owner are numbered from here, above any number that a test reaches. */
export const FIRST_FOREIGN_NUMBER = 60_000

/** The state of a fake machine. */
export type PlayedState = 'starting' | 'running' | 'stopping' | 'stopped' | 'failed' | 'ending'

/** A machine in a fake cloud. `request` is its create request. */
export interface PlayedMachine<T> {
  readonly id: string
  readonly number: number
  readonly request: T
  readonly createdAt: number
  /** Whether it exists only to report that the quota is exceeded. */
  readonly isOverLimit: boolean
  removedAt: number | undefined
  /** When it was last started or stopped. */
  changedAt: number
  /** How it was stopped, in the cloud's own terms. Undefined while it is powered on. */
  stoppedAs: string | undefined
  /** Number of times that it has booted or resumed. */
  boots: number
  /** Whether someone has locked it against deletion. */
  isProtected: boolean
  /** The error with which deletions fail after the cloud has accepted them. */
  deleteError: string | undefined
  /** The error of its last deletion. */
  failedDeletion?: string | undefined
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
  /** The machines of another owner. The API shows them, but `machines` and the quota leave them out. */
  readonly foreign: PlayedMachine<T>[] = []
  #time = 0
  #most = Number.POSITIVE_INFINITY
  #isReportedLate = false
  #listDelayMs = 0
  #hidden: readonly string[] = []
  #pageRows = 1000
  #listFault: ListFault | undefined

  /** Called once for each request, and by tests that let time pass. */
  tick(ms = STEP_MS): void {
    this.#time += ms
  }

  /** Milliseconds since the fake cloud started. */
  get time(): number {
    return this.#time
  }

  /** @returns the new machine; undefined if the quota is exceeded and reported immediately */
  add(idOf: (number: number) => string, request: T): PlayedMachine<T> | undefined {
    const isFull = this.machines().length >= this.#most
    if (isFull && !this.#isReportedLate) return undefined
    const machine = { ...newMachine(idOf, this.#all.size + 1, request, this.#time), isOverLimit: isFull }
    this.#all.set(machine.id, machine)
    return machine
  }

  /** Adds a running machine of another owner. */
  addForeign(idOf: (number: number) => string, request: T): PlayedMachine<T> {
    const machine = newMachine(idOf, FIRST_FOREIGN_NUMBER + this.foreign.length, request, -BOOT_MS)
    this.foreign.push(machine)
    return machine
  }

  /** Returns an existing machine. Deleted machines remain visible for a while. */
  get(id: string): PlayedMachine<T> | undefined {
    return [...this.machines(), ...this.foreign].find((machine) => machine.id === id)
  }

  remove(machine: PlayedMachine<T>): void {
    if (machine.removedAt !== undefined && !this.hasFailedDeletion(machine)) return
    Object.assign(machine, { removedAt: this.#time, failedDeletion: machine.deleteError })
  }

  /** Returns an existing machine, for a test to change. */
  require(id: string): PlayedMachine<T> {
    const machine = this.get(id)
    if (machine === undefined) throw new Error(`there is no machine ${id}`)
    return machine
  }

  /** Starts or reboots a machine. This also ends the error state that a failed deletion has left. */
  start(machine: PlayedMachine<T>): void {
    Object.assign(machine, { changedAt: this.#time, stoppedAs: undefined, boots: machine.boots + 1 })
    Object.assign(machine, { removedAt: undefined, failedDeletion: undefined })
  }

  stop(machine: PlayedMachine<T>, stoppedAs: string): void {
    Object.assign(machine, { changedAt: this.#time, stoppedAs })
  }

  stateOf(machine: PlayedMachine<T>): PlayedState {
    const { changedAt, removedAt, stoppedAs, isOverLimit } = machine
    if (removedAt !== undefined) return this.hasFailedDeletion(machine) ? 'failed' : 'ending'
    if (stoppedAs !== undefined) return this.#time - changedAt < SHUTDOWN_MS ? 'stopping' : 'stopped'
    if (this.#time - changedAt < BOOT_MS) return 'starting'
    return isOverLimit ? 'failed' : 'running'
  }

  hasFailedDeletion({ removedAt, failedDeletion }: PlayedMachine<T>): boolean {
    return failedDeletion !== undefined && removedAt !== undefined && this.#time - removedAt >= SHUTDOWN_MS
  }

  machines(): readonly PlayedMachine<T>[] {
    return [...this.#all.values()].filter(
      ({ removedAt = this.#time, failedDeletion }) =>
        failedDeletion !== undefined || this.#time - removedAt < SHUTDOWN_MS,
    )
  }

  /** Returns a machine even if it is gone. */
  everCreated(id: string): PlayedMachine<T> | undefined {
    return this.#all.get(id) ?? this.get(id)
  }

  /** Machines that lists show now. */
  listed(): readonly PlayedMachine<T>[] {
    const isLate = ({ createdAt }: PlayedMachine<T>) => this.#time - createdAt < this.#listDelayMs
    const own = this.machines().filter((machine) => !isLate(machine) && !this.#hidden.includes(machine.id))
    return [...this.foreign, ...own]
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

function newMachine<T>(idOf: (number: number) => string, number: number, request: T, time: number): PlayedMachine<T> {
  return {
    ...{ id: idOf(number), number, request, createdAt: time, isOverLimit: false, removedAt: undefined },
    ...{ changedAt: time, stoppedAs: undefined, boots: 1, isProtected: false, deleteError: undefined },
  }
}
