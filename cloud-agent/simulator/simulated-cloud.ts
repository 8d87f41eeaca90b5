import type { Instance, InstanceState, InstanceTags } from '@muster/clouds/cloud/cloud.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { foreignInstances, rejectIfForeign } from './foreign-resources.ts'

/** Faults that a simulated cloud injects. Probabilities range from 0 to 1. */
export interface CloudFaults {
  /** Probability that a create succeeds but its response is lost. */
  readonly lostResponses: number
  /** Probability that a create fails with 503 and has no effect. */
  readonly refusals: number
  /** Maximum delay before a new instance appears in lists. */
  readonly listDelayMs: number
  /** Probability that a list omits an instance. */
  readonly omissions: number
  /** Probability that an instance fails or never joins. */
  readonly badBoots: number
  /** Probability that a create yields two instances, as when a proxy retries the request. @default 0 */
  readonly duplicates?: number
}

/** A machine in a simulated cloud. Times are epoch milliseconds. */
export interface SimulatedMachine {
  readonly id: string
  readonly tags: InstanceTags
  readonly createdAt: number
  /** Whether the cloud created it as an unrequested duplicate. */
  readonly isDuplicate: boolean
  readonly listedFrom: number
  readonly bootsAt: number
  state: InstanceState
  /** Unlike the state `stopped`, it lasts through a deletion. */
  isPoweredOff?: boolean
  goneAt: number
  hasTriedToJoin: boolean
  /** The machine is unreachable until this time. */
  silentUntil: number
}

/**
 * An in-process, eventually consistent cloud: machines are created, boot and are deleted, and responses are often
 * stale. Its lists also show the machines of another owner.
 */
export class SimulatedCloud {
  /** Every machine ever created, by ID. */
  readonly machines = new Map<string, SimulatedMachine>()
  /** Machines that existed at the last call of `existingMachines`. */
  #existingMachines: readonly SimulatedMachine[] = []
  readonly #number: number
  readonly #random: Random
  readonly #faults: CloudFaults
  readonly #isCreateRepeatable: boolean
  #count = 0
  /** Number of times a machine was created, deleted or partitioned. */
  changes = 0
  #lastCheck = { changes: -1, until: 0 }
  /** Maximum number of instances in the account. */
  quota = Number.POSITIVE_INFINITY
  /** Whether more spot instances can be launched. */
  hasSpotCapacity = true
  /** If true, new machines never boot. */
  isImageBroken = false
  /** If true, every start, stop and reboot fails. */
  isRefusingPowerActions = false
  /** Times at which a create was rejected for exceeding the quota. */
  readonly quotaRejectionTimes: number[] = []

  /** @param number - distinguishes this cloud, so that machine IDs are unique across clouds */
  constructor(number: number, random: Random, faults: CloudFaults, isCreateRepeatable: boolean) {
    this.#number = number
    this.#random = random
    this.#faults = faults
    this.#isCreateRepeatable = isCreateRepeatable
  }

  /** @returns the instance ID, `ambiguous` if the response is lost, or an error code */
  create(tags: InstanceTags, now: number, isSpot = false): string {
    const existing = this.existingMachines(now).find((machine) => machine.tags.name === tags.name)
    if (this.#isCreateRepeatable && existing !== undefined) return existing.id
    if (this.#happens(this.#faults.refusals)) return 'unavailable'
    if (this.existingMachines(now).length >= this.quota) {
      this.quotaRejectionTimes.push(now)
      return 'quota'
    }
    if (isSpot && !this.hasSpotCapacity) return 'capacity'
    const id = this.#addMachine(tags, now, false)
    if (this.#faults.duplicates !== undefined && this.#happens(this.#faults.duplicates))
      this.#addMachine(tags, now, true)
    return this.#happens(this.#faults.lostResponses) ? 'ambiguous' : id
  }

  #addMachine(tags: InstanceTags, now: number, isDuplicate: boolean): string {
    this.#count += 1
    this.changes += 1
    const id = `vm-${this.#number}-${this.#count}`
    const machine: SimulatedMachine = {
      isDuplicate,
      id,
      tags,
      createdAt: now,
      listedFrom: now + this.#random.fraction() * this.#faults.listDelayMs,
      bootsAt:
        this.isImageBroken || this.#happens(this.#faults.badBoots)
          ? Number.POSITIVE_INFINITY
          : now + 20_000 + this.#random.integer(300_000),
      state: 'running',
      goneAt: Number.POSITIVE_INFINITY,
      hasTriedToJoin: false,
      silentUntil: 0,
    }
    this.machines.set(id, machine)
    this.#existingMachines = [...this.#existingMachines, machine]
    return id
  }

  list(now: number): readonly Instance[] {
    const own = this.existingMachines(now)
      .filter(({ listedFrom }) => listedFrom <= now && !this.#happens(this.#faults.omissions))
      .map((machine) => this.#toInstance(machine))
    return [...own, ...this.#foreignInstances()]
  }

  get(id: string, now: number): Instance | undefined {
    const machine = this.machines.get(id)
    if (machine === undefined) return this.#foreignInstances().find((instance) => instance.id === id)
    return machine.goneAt <= now ? undefined : this.#toInstance(machine)
  }

  /** Powers on a stopped machine. */
  start(id: string): void {
    if (this.machines.get(id)?.state === 'stopped') this.#setPower(id, 'running')
  }

  /** Powers off a machine. It stays unreachable until it is started. */
  stop(id: string): void {
    this.#setPower(id, 'stopped')
  }

  /** Reboots a machine, which also ends an error state or a partition. */
  reboot(id: string): void {
    this.#setPower(id, 'running')
  }

  /** Puts a machine into the error state, with its disk intact. */
  fail(id: string): void {
    this.#setPower(id, 'failed')
  }

  #setPower(id: string, state: 'running' | 'stopped' | 'failed'): void {
    rejectIfForeign(`set to ${state}`, id)
    const machine = this.machines.get(id)
    if (machine === undefined || machine.state === 'ending') return
    this.changes += 1
    machine.state = state
    machine.isPoweredOff = state === 'stopped'
    machine.silentUntil = state === 'running' ? 0 : Number.POSITIVE_INFINITY
  }

  delete(id: string, now: number): void {
    rejectIfForeign('delete', id)
    const machine = this.machines.get(id)
    if (machine === undefined || machine.state === 'ending') return
    this.changes += 1
    machine.state = 'ending'
    machine.goneAt = now + this.#random.integer(30_000)
  }

  /**
   * Returns the machines that exist. The array keeps its identity until a machine is added or removed.
   *
   * @param now - must not decrease between calls
   */
  existingMachines(now: number): readonly SimulatedMachine[] {
    if (this.#existingMachines.some(({ goneAt }) => goneAt <= now)) {
      this.#existingMachines = this.#existingMachines.filter(({ goneAt }) => goneAt > now)
    }
    return this.#existingMachines
  }

  /** Makes a machine unreachable until the given time. */
  partition(id: string, until: number): void {
    const machine = this.machines.get(id)
    if (machine === undefined) return
    this.changes += 1
    machine.silentUntil = until
  }

  /** IDs of the machines that an agent has requested for one record since the given time. */
  createdFor(name: string, since: number): readonly string[] {
    const all = [...this.machines.values()]
    return all
      .filter((machine) => machine.tags.name === name && machine.createdAt > since && !machine.isDuplicate)
      .map(({ id }) => id)
  }

  /** Whether any machine was created, deleted, partitioned, booted or removed since the last call. */
  hasChanged(now: number): boolean {
    if (this.#lastCheck.changes === this.changes && now < this.#lastCheck.until) return false
    this.#lastCheck = { changes: this.changes, until: this.nextChangeAt(now) }
    return true
  }

  /** Time at which the next machine boots, disappears or becomes reachable again without outside action. */
  nextChangeAt(now: number): number {
    const ahead = (time: number) => (time > now ? time : Infinity)
    return this.existingMachines(now).reduce(
      (next, { bootsAt, goneAt, silentUntil }) => Math.min(next, ahead(bootsAt), ahead(goneAt), ahead(silentUntil)),
      Infinity,
    )
  }

  #foreignInstances(): readonly Instance[] {
    return foreignInstances(this.machines.values().next().value?.tags)
  }

  #happens(probability: number): boolean {
    return this.#random.fraction() < probability
  }

  #toInstance({ id, tags, state, createdAt }: SimulatedMachine): Instance {
    return { id, tags, state, createdAt, failure: undefined, addresses: [id] }
  }
}
