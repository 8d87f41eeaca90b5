import type { PeerId, Slot } from '@muster/mesh/mesh.ts'
import type { Price } from '@muster/protocol/wire/clouds.ts'
import type { Maintenance } from '@muster/protocol/wire/deployments.ts'
import type { Instance, InstanceFailure, Reservation } from '../cloud/cloud.ts'
import type { CloudErrorCode } from '../cloud/cloud-error.ts'
import { placeName } from '../cloud/place-name.ts'

/**
 * One numbered place for a machine of a cluster, in one generation, from the wish for it to the cloud's word that nothing
 * is left. A machine that is replaced gets the next generation: a place never has two instances on purpose.
 */
export interface Place {
  readonly cluster: string
  readonly slot: Slot
  /** Of its instance at the cloud; see `placeName`. */
  readonly name: string
  /** Digest of what only a new machine can bring: flavor, image, public address. */
  readonly build: string
  readonly size: MachineSize
  readonly market: Market
  readonly phase: Phase
  /** When the phase began. All times are epoch milliseconds. */
  readonly since: number
  /** When its instance was asked for. */
  readonly askedAt: number | undefined
  /** When something is due: a look, another try, the end of patience. */
  readonly dueAt: number
  /** Tries of what the phase is about, for longer and longer waits. */
  readonly tries: number
  /** The cloud's id, from its answer or its lists until it says that the instance is gone. */
  readonly instance: string | undefined
  /** What the driver has made before the instance; kept until it is released. */
  readonly reservation: Reservation | undefined
  /** The member that holds the place, since it has joined; unknown for a while after the journal was lost. */
  readonly peer: PeerId | undefined
  /** Of that member inside the cloud, if it knows it: tells its instance from a double. */
  readonly address: string | undefined
  /** Why the machine has to go; set long before it is gone. */
  readonly ending: Ending | undefined
  /** Set while its owner has it drained, to stay; a machine that is to end has an `ending` instead. */
  readonly maintenance: Maintenance | undefined
  /** Since when the cloud shows a machine as stopped that should run. */
  readonly stoppedSince: number | undefined
}

/**
 * `wanted` nothing was asked for yet · `asked` a request is on its way; its text is in the journal · `ambiguous` it may
 * have been carried out · `booting` the cloud has an instance, which has not joined · `joined` a member holds the place ·
 * `draining` it finishes its work · `deleting` until the cloud confirms that nothing is left · `gone`
 */
export type Phase = 'wanted' | 'asked' | 'ambiguous' | 'booting' | 'joined' | 'draining' | 'deleting' | 'gone'

/**
 * `ordinary` it stays for as long as it is paid for · `spot` its cloud may take it back, and it costs less · `spot-first`
 * the same; it becomes an ordinary one if there is no spot machine to be had when it is asked for
 */
export type Market = 'ordinary' | 'spot' | 'spot-first'

/** Why a place ends: as wished, or by something that went wrong. */
export interface Ending {
  readonly reason: EndReason
  /** What the cloud or the machine said, for people; empty when there is nothing to add. */
  readonly words: string
  /** Class of the cloud's refusal, by which later machines wait. */
  readonly code: CloudErrorCode | undefined
}

/**
 * `unwanted` fewer machines are wanted · `replaced` another one takes over · `moved` others have, by the word of the head
 * · `displaced` a fixed service needs its room
 * · `refused` the cloud did not make it · `never-came` no answer, and no instance either · `failed` the cloud gave it up
 * · `not-joined` it did not join in time · `evicted` its cloud takes it back, and has said so before · `silent` it was not
 * heard any more · `stopped` somebody switched it off · `deleted` somebody deleted it, or the cloud did
 */
export type EndReason =
  | 'unwanted'
  | 'replaced'
  | 'moved'
  | 'displaced'
  | 'refused'
  | 'never-came'
  | 'failed'
  | 'not-joined'
  | 'evicted'
  | 'silent'
  | 'stopped'
  | 'deleted'

/** What an instance takes of the account. */
export interface MachineSize {
  /** The cloud's id of its flavor. */
  readonly flavor: string
  readonly cpus: number
  readonly memoryMiB: number
  /** Of one hour, when it was asked for. */
  readonly price?: Price | undefined
  /** The same of a spot machine. */
  readonly spotPrice?: Price | undefined
}

/** What a new place is for. */
export type PlaceSeed = Pick<Place, 'cluster' | 'slot' | 'build' | 'size'> & Partial<Pick<Place, 'market'>>

/** A place that nothing was asked for yet. */
export function newPlace({ cluster, slot, build, size, market = 'ordinary' }: PlaceSeed, now: number): Place {
  return {
    cluster,
    slot,
    name: placeName(cluster, slot),
    build,
    size,
    market,
    phase: 'wanted',
    since: now,
    askedAt: undefined,
    dueAt: Number.POSITIVE_INFINITY,
    tries: 0,
    instance: undefined,
    reservation: undefined,
    peer: undefined,
    address: undefined,
    ending: undefined,
    maintenance: undefined,
    stoppedSince: undefined,
  }
}

/** Whether an instance of the place may exist at the cloud: it counts against every limit. */
export function mayExist({ phase }: Place): boolean {
  return phase !== 'wanted' && phase !== 'gone'
}

/** Whether the place still serves its purpose, or is about to. */
export function isServing({ phase, ending }: Place): boolean {
  return ending === undefined && phase !== 'gone'
}

/** Whether a member is to take work: it neither ends nor is drained by its owner. */
export function isWorking({ phase, maintenance }: Place): boolean {
  return phase === 'joined' && maintenance === undefined
}

/** Whether the member of the place is known to run on that instance. */
export function hasMember({ address }: Place, { addresses }: Instance): boolean {
  return address !== undefined && addresses.includes(address)
}

/** Whether the cloud may take the machine back. */
export function isSpot({ market }: Pick<Place, 'market'>): boolean {
  return market !== 'ordinary'
}

/** What one hour of the machine costs, as far as known: no spot machine costs more than an ordinary one. */
export function priceOf({ market, size }: Pick<Place, 'market' | 'size'>): Price | undefined {
  return isSpot({ market }) ? (size.spotPrice ?? size.price) : size.price
}

/** A failure of an instance as the end of its place. */
export function endingOf(reason: EndReason, failure?: InstanceFailure): Ending {
  return { reason, words: failure?.words ?? '', code: failure?.code }
}
