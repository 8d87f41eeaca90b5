import type { Random } from '@muster/runtime/time/random.ts'
import type { Instance, InstanceState, PlaceMark } from '../src/cloud/cloud.ts'

/** How a simulated cloud lies. Parts are from 0 to 1. */
export interface CloudLies {
  /** Creates whose answer is lost though the instance is made. */
  readonly lostAnswers: number
  /** Creates that fail with 503 and make nothing. */
  readonly refusals: number
  /** Instances that are in no list at first, for up to so long. */
  readonly listDelayMs: number
  /** Instances that a list leaves out by chance. */
  readonly omissions: number
  /** Instances that fail or never join. */
  readonly badBoots: number
  /** Creates that make two instances, as when a server on the way repeats a request. @default 0 */
  readonly doubles?: number
}

/** A machine of a simulated cloud. Times are epoch milliseconds. */
export interface SimulatedMachine {
  readonly id: string
  readonly mark: PlaceMark
  readonly createdAt: number
  /** It was not asked for. */
  readonly isDouble: boolean
  readonly listedFrom: number
  readonly bootsAt: number
  state: InstanceState
  gonesAt: number
  hasTried: boolean
  /** Until then no member hears it. */
  silentUntil: number
}

/** A cloud without a second side: machines come, boot, are deleted, and what the cloud says of them is often old. */
export class SimulatedCloud {
  /** All that there ever were. */
  readonly machines = new Map<string, SimulatedMachine>()
  /** Those that were there at the last look. */
  #living: readonly SimulatedMachine[] = []
  readonly #number: number
  readonly #random: Random
  readonly #lies: CloudLies
  readonly #isCreateRepeatable: boolean
  #count = 0
  /** How often a machine was made, ended or cut off. */
  changes = 0
  #seen = { changes: -1, until: 0 }
  /** Instances that the account may have. */
  quota = Number.POSITIVE_INFINITY
  /** Whether further spot machines can be had. */
  hasSpotRoom = true
  /** No machine that is made now ever boots. */
  isImageBroken = false
  /** When it has refused machines for lack of quota. */
  readonly fullAt: number[] = []

  /** @param number - of the cloud: machines of two clouds never have the same id */
  constructor(number: number, random: Random, lies: CloudLies, isCreateRepeatable: boolean) {
    this.#number = number
    this.#random = random
    this.#lies = lies
    this.#isCreateRepeatable = isCreateRepeatable
  }

  /** @returns the id, `ambiguous` after a lost answer, or why nothing was made */
  create(mark: PlaceMark, now: number, isSpot = false): string {
    const former = this.living(now).find((one) => one.mark.name === mark.name)
    if (this.#isCreateRepeatable && former !== undefined) return former.id
    if (this.#happens(this.#lies.refusals)) return 'unavailable'
    if (this.living(now).length >= this.quota) {
      this.fullAt.push(now)
      return 'quota'
    }
    if (isSpot && !this.hasSpotRoom) return 'capacity'
    const id = this.#make(mark, now, false)
    if (this.#lies.doubles !== undefined && this.#happens(this.#lies.doubles)) this.#make(mark, now, true)
    return this.#happens(this.#lies.lostAnswers) ? 'ambiguous' : id
  }

  #make(mark: PlaceMark, now: number, isDouble: boolean): string {
    this.#count += 1
    this.changes += 1
    const id = `vm-${this.#number}-${this.#count}`
    const machine: SimulatedMachine = {
      isDouble,
      id,
      mark,
      createdAt: now,
      listedFrom: now + this.#random.fraction() * this.#lies.listDelayMs,
      bootsAt:
        this.isImageBroken || this.#happens(this.#lies.badBoots)
          ? Number.POSITIVE_INFINITY
          : now + 20_000 + this.#random.integer(300_000),
      state: 'running',
      gonesAt: Number.POSITIVE_INFINITY,
      hasTried: false,
      silentUntil: 0,
    }
    this.machines.set(id, machine)
    this.#living = [...this.#living, machine]
    return id
  }

  list(now: number): readonly Instance[] {
    return this.living(now)
      .filter(({ listedFrom }) => listedFrom <= now && !this.#happens(this.#lies.omissions))
      .map((one) => this.#shown(one))
  }

  look(id: string, now: number): Instance | undefined {
    const machine = this.machines.get(id)
    return machine === undefined || machine.gonesAt <= now ? undefined : this.#shown(machine)
  }

  remove(id: string, now: number): void {
    const machine = this.machines.get(id)
    if (machine === undefined || machine.state === 'ending') return
    this.changes += 1
    machine.state = 'ending'
    machine.gonesAt = now + this.#random.integer(30_000)
  }

  /** Gives the same array again as long as no machine comes or goes. @param now - never earlier than before */
  living(now: number): readonly SimulatedMachine[] {
    if (this.#living.some(({ gonesAt }) => gonesAt <= now)) {
      this.#living = this.#living.filter(({ gonesAt }) => gonesAt > now)
    }
    return this.#living
  }

  /** Cuts a machine off from all others. */
  mute(id: string, until: number): void {
    const machine = this.machines.get(id)
    if (machine === undefined) return
    this.changes += 1
    machine.silentUntil = until
  }

  /** Ids of machines that an agent has asked for since then for one place. */
  madeFor(name: string, since: number): readonly string[] {
    const all = [...this.machines.values()]
    return all.filter((one) => one.mark.name === name && one.createdAt > since && !one.isDouble).map(({ id }) => id)
  }

  /** Whether any machine was made, ended, cut off, has booted or is gone since this was asked last. */
  hasChanged(now: number): boolean {
    if (this.#seen.changes === this.changes && now < this.#seen.until) return false
    this.#seen = { changes: this.changes, until: this.nextChangeAt(now) }
    return true
  }

  /** When the next machine boots, is gone or is heard again, if nobody does anything. */
  nextChangeAt(now: number): number {
    const ahead = (time: number) => (time > now ? time : Infinity)
    return this.living(now).reduce(
      (next, { bootsAt, gonesAt, silentUntil }) => Math.min(next, ahead(bootsAt), ahead(gonesAt), ahead(silentUntil)),
      Infinity,
    )
  }

  #happens(part: number): boolean {
    return this.#random.fraction() < part
  }

  #shown({ id, mark, state, createdAt }: SimulatedMachine): Instance {
    return { id, mark, state, createdAt, failure: undefined, addresses: [id] }
  }
}
