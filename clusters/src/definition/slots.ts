import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { ClusterDefinition, ClusterSlot, NewClusterMachine } from '@muster/protocol/wire/clusters.ts'

/** `no-such-place` the definition has no such service, cloud or slot · `no-free-place` all that it allows are taken */
export class SlotError extends CodedError<'no-such-place' | 'no-free-place'> {}

/** What became of join tokens; the journal of an issuer consists of such entries. */
export type SlotEntry =
  | {
      readonly type: 'issued'
      readonly token: { readonly hash: string; readonly slot: ClusterSlot; readonly expiresAt: number }
    }
  | { readonly type: 'used'; readonly hash: string; readonly peer: string }
  | { readonly type: 'voided'; readonly hash: string }

/** Facts by which the slot of the next machine is chosen. */
export interface SlotFacts {
  readonly definition: ClusterDefinition
  /** Open tokens and holders, in the order in which they came. */
  readonly entries: readonly SlotEntry[]
  readonly isRevoked: (peer: string) => boolean
  /** Epoch milliseconds. */
  readonly now: number
}

/** A slot that was given out. */
interface GivenSlot extends ClusterSlot {
  /** Peer that has joined with this slot and generation. */
  readonly holder: string | undefined
  readonly expiresAt: number
}

/** A slot whose machine was authorized and has not joined yet. */
export type AwaitedSlot = ClusterSlot & { readonly expiresAt: number }

/** A machine of a cluster as people call it: `worker-3`. */
export function machineName({ service, slot }: Pick<ClusterSlot, 'service' | 'slot'>): string {
  return `${service}-${slot}`
}

/** Machines that a sentence names. */
const MAX_NAMED = 3

/** The first of some machines, as commands take them: `worker-3@cern, worker-0@aws, worker-1@aws and 2 more`. */
export function nameMachines(machines: readonly Pick<ClusterSlot, 'service' | 'cloud' | 'slot'>[]): string {
  const named = machines.slice(0, MAX_NAMED).map((one) => `${machineName(one)}@${one.cloud}`)
  return named.join(', ') + (machines.length > MAX_NAMED ? ` and ${machines.length - MAX_NAMED} more` : '')
}

/** The end of a PeerId, which tells one from another: all begin alike. */
export function shortPeer(peer: string): string {
  return peer.length <= 10 ? peer : `…${peer.slice(-8)}`
}

/** Slots with an open token, in the order in which they were given out. */
export function awaitedSlots(entries: readonly SlotEntry[], now: number): readonly AwaitedSlot[] {
  return givenSlots(entries)
    .filter((one) => one.holder === undefined && one.expiresAt > now)
    .map(({ service, cloud, slot, generation, expiresAt }) => ({ service, cloud, slot, generation, expiresAt }))
}

/**
 * Chooses slot and generation of the next machine.
 *
 * @throws {SlotError}
 */
export function chooseSlot(wish: NewClusterMachine, facts: SlotFacts): ClusterSlot {
  const given = givenSlots(facts.entries)
  const taken = withoutTwins(given.filter((one) => isTaken(one, facts)))
  const { service, cloud } = wish
  const bounds = boundsOf(wish, facts.definition)
  const slot = wish.slot ?? lowestFree(taken.filter((one) => isAt(one, wish)))
  if (wish.slot !== undefined && wish.slot >= bounds.slots) {
    throw new SlotError('no-such-place', `The slots of ${service} are 0 to ${bounds.slots - 1}.`)
  }
  const isReplacement = taken.some((one) => isAt(one, wish) && one.slot === slot)
  if (slot >= bounds.slots || (!isReplacement && bounds.isFull(taken))) {
    throw new SlotError('no-free-place', `There is no free slot for ${service} in ${cloud}.`)
  }
  const before = given.filter((one) => isAt(one, wish) && one.slot === slot)
  const generation = Math.max(0, ...before.map((one) => one.generation + (one.holder === undefined ? 0 : 1)))
  return { service, cloud, slot, generation }
}

interface Bounds {
  /** One above the highest slot. */
  readonly slots: number
  readonly isFull: (taken: readonly GivenSlot[]) => boolean
}

/** Slots are numbered from 0 in each cloud; only those of a singleton and of workers are counted over all clouds. */
function boundsOf({ service, cloud }: NewClusterMachine, definition: ClusterDefinition): Bounds {
  const defined = definition.services.find(({ name }) => name === service)
  const where = definition.clouds.find(({ name }) => name === cloud)
  if (defined === undefined) throw new SlotError('no-such-place', `The definition has no service ${service}.`)
  if (where === undefined) throw new SlotError('no-such-place', `The definition has no cloud ${cloud}.`)
  const most = (defined.kind === 'scalable' ? defined.max : defined.count) ?? Number.POSITIVE_INFINITY
  const inCloud = where.max ?? Number.POSITIVE_INFINITY
  return {
    slots: most,
    isFull(taken) {
      const same = taken.filter((one) => one.service === service)
      const counted = defined.kind === 'per-cloud' ? same.filter((one) => one.cloud === cloud) : same
      return counted.length >= most || taken.filter((one) => one.cloud === cloud).length >= inCloud
    },
  }
}

/** A machine that holds a slot and the one that may replace it count once. */
function withoutTwins(given: readonly GivenSlot[]): readonly GivenSlot[] {
  return [...new Map(given.map((one) => [JSON.stringify([one.service, one.cloud, one.slot]), one])).values()]
}

function isTaken(one: GivenSlot, { isRevoked, now }: SlotFacts): boolean {
  return one.holder === undefined ? one.expiresAt > now : !isRevoked(one.holder)
}

function isAt(one: ClusterSlot, wish: NewClusterMachine): boolean {
  return one.service === wish.service && one.cloud === wish.cloud
}

function lowestFree(taken: readonly GivenSlot[]): number {
  const slots = new Set(taken.map(({ slot }) => slot))
  let slot = 0
  while (slots.has(slot)) slot += 1
  return slot
}

/** One for each slot: the newest token that was given out for it. */
function givenSlots(entries: readonly SlotEntry[]): readonly GivenSlot[] {
  const holders = new Map<string, string>()
  for (const entry of entries) if (entry.type === 'used') holders.set(entry.hash, entry.peer)
  const given = new Map<string, GivenSlot>()
  for (const entry of entries) {
    if (entry.type !== 'issued') continue
    const { hash, slot, expiresAt } = entry.token
    const key = JSON.stringify([slot.service, slot.cloud, slot.slot, holders.has(hash)])
    const known = given.get(key)
    if (known !== undefined && known.generation > slot.generation) continue
    given.set(key, { ...slot, holder: holders.get(hash), expiresAt })
  }
  return [...given.values()]
}
