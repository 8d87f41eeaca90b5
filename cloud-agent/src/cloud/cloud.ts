import type { Secret } from '@muster/protocol/secret.ts'
import type { Price } from '@muster/protocol/wire/clouds.ts'
import type { CloudErrorCode } from './cloud-error.ts'

/**
 * One cloud account, as its agent uses it. A driver knows its cloud and nothing else: no clusters, no journal, no
 * limits, no retries. Every method ends with its signal, and throws `CloudError`; any other error of `create` counts as
 * `ambiguous`. Calls may overlap, but those for one instance never do.
 */
export interface Cloud {
  readonly traits: CloudTraits
  /** Whose credentials these are. The agent stops creating when the answer changes. */
  account(signal: AbortSignal): Promise<CloudAccount>
  /** What can be had here now. */
  offer(signal: AbortSignal): Promise<CloudOffer>
  /**
   * Makes one instance and starts it. Resolves with its id as soon as the cloud has given one.
   *
   * What has to exist before the instance (a port, a free address) is passed to `order.reserve` first, which resolves
   * when it is on disk; an order that is repeated brings it back in `order.reservation`.
   */
  create(order: CreateOrder, signal: AbortSignal): Promise<string>
  /** The instances that were made for a place: none, one, or more after a lost answer. */
  find(place: PlaceMark, reservation: Reservation | undefined, signal: AbortSignal): Promise<readonly Instance[]>
  /** One instance by its id; undefined means that the cloud says it does not exist (any more). Lists never mean that. */
  look(id: string, signal: AbortSignal): Promise<Instance | undefined>
  /** All instances of the account that bear a mark of Muster, of other agents too. May leave out living ones. */
  list(signal: AbortSignal): Promise<readonly Instance[]>
  /** Asks for the end of an instance; one that is gone or ending is fine. */
  remove(id: string, signal: AbortSignal): Promise<void>
  /** Deletes whatever else was made for a place (ports, addresses, disks, seeds). Called when its instances are gone. */
  release(place: PlaceMark, reservation: Reservation | undefined, signal: AbortSignal): Promise<void>
  /** The last lines of an instance's console; undefined where the cloud keeps none. */
  console(id: string, signal: AbortSignal): Promise<string | undefined>
}

/** What a cloud can do and others cannot. */
export interface CloudTraits {
  /** Most bytes of user-data before any encoding. */
  readonly maxUserDataBytes: number
  /**
   * Whether `create` with the same order and reservation never makes a second instance, but gives the first one or
   * finishes it. Where it is false, an order without an answer is never repeated.
   */
  readonly isCreateRepeatable: boolean
  /** Whether programs can read what machines have written to their consoles. */
  readonly hasConsoles: boolean
  /** Whether `isSpot` of an order means anything. */
  readonly hasSpot: boolean
}

/** Whose credentials an agent has; all texts are for people and for comparison. */
export interface CloudAccount {
  /** Account, project or tenant. */
  readonly id: string
  readonly region: string | undefined
}

/** What belongs to a place at the cloud. */
export interface PlaceMark {
  /** `muster-` and 20 characters: host name, tag and token at once; see `place-name.ts`. */
  readonly name: string
  /** The agent that owns it: several share an account in peace. Letters and digits, at most 32. */
  readonly agent: string
}

/** What a driver has made before an instance; small JSON that only the driver reads. */
export type Reservation = Readonly<Record<string, string>>

/** One instance that shall exist. */
export interface CreateOrder {
  readonly mark: PlaceMark
  /** Ids of the cloud, as `offer` gives them. */
  readonly flavor: string
  readonly image: string
  /** Raw: the driver encodes it as its cloud wants it. */
  readonly userData: Secret
  /** Whether people must reach it from outside the cloud. */
  readonly isPublic: boolean
  /** Whether the cloud may take it back when it needs the room, for less money. */
  readonly isSpot: boolean
  /** Left by an earlier call for the same place. */
  readonly reservation: Reservation | undefined
  reserve(reservation: Reservation): Promise<void>
}

/**
 * `starting` it will run · `running` the cloud says so, which does not mean that its system works · `stopped` it exists
 * and costs · `failed` it will never run · `ending` it is being deleted · `unknown` the cloud cannot tell now
 */
export type InstanceState = 'starting' | 'running' | 'stopped' | 'failed' | 'ending' | 'unknown'

/** A machine, as its cloud states it. */
export interface Instance {
  readonly id: string
  /** Undefined when somebody has taken the mark away, or it never had one. */
  readonly mark: PlaceMark | undefined
  readonly state: InstanceState
  /** Why it failed, or was ended by the cloud. */
  readonly failure: InstanceFailure | undefined
  /** Inside the cloud first; then those that are reached from outside. */
  readonly addresses: readonly string[]
  /** Epoch milliseconds, by the cloud's clock. */
  readonly createdAt: number | undefined
}

/** Why an instance has failed, in the classes of errors of requests. */
export interface InstanceFailure {
  readonly code: CloudErrorCode
  /** The cloud's own words, cut. */
  readonly words: string
}

/** What can be had in a cloud now. */
export interface CloudOffer {
  readonly flavors: readonly Flavor[]
  readonly images: readonly Image[]
  readonly room: Room
}

/** A size of machines. */
export interface Flavor {
  readonly id: string
  readonly name: string
  readonly cpus: number
  readonly memoryMiB: number
  /** Undefined when the image or the agent's settings decide it. */
  readonly diskGiB: number | undefined
  readonly tags: readonly string[]
  readonly price: Price | undefined
  /** Of a spot machine; undefined where there are none, or the cloud does not tell. */
  readonly spotPrice?: Price | undefined
}

/** A system that instances start from. */
export interface Image {
  readonly id: string
  readonly name: string
  readonly tags: readonly string[]
  /** Smallest disk and memory it needs; undefined when the cloud does not say. */
  readonly minDiskGiB: number | undefined
  readonly minMemoryMiB: number | undefined
}

/** What the account may still take; undefined where the cloud has no limit or does not tell. */
export interface Room {
  readonly instances: number | undefined
  readonly cpus: number | undefined
  readonly memoryMiB: number | undefined
}
