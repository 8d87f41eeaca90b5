import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { ClusterDefinition, ClusterSlot, NewClusterMachine } from '@muster/protocol/wire/clusters/clusters.ts'

/** `no-such-slot`: the definition has no such service, cloud or slot. `no-free-slot`: all allowed slots are in use. */
export class SlotError extends CodedError<'no-such-slot' | 'no-free-slot'> {}

/** An entry in an issuer's journal: a join token was issued, used or voided. */
export type SlotEntry =
  | {
      readonly type: 'issued'
      readonly token: { readonly hash: string; readonly slot: ClusterSlot; readonly expiresAt: number }
    }
  | { readonly type: 'used'; readonly hash: string; readonly peer: string }
  | { readonly type: 'voided'; readonly hash: string }

/** Input for choosing the next machine's slot. */
export interface SlotFacts {
  readonly definition: ClusterDefinition
  /** The issuer's journal, oldest first. */
  readonly entries: readonly SlotEntry[]
  readonly isRevoked: (peer: string) => boolean
  /** Epoch milliseconds. */
  readonly now: number
}

/** A slot for which a token was issued. */
interface GivenSlot extends ClusterSlot {
  /** The peer that joined with this slot and generation. */
  readonly holder: string | undefined
  readonly expiresAt: number
}

/** A slot whose machine was authorized and has not joined yet. */
export type AwaitedSlot = ClusterSlot & { readonly expiresAt: number }

/** The display name of a cluster machine: `worker-3`. */
export function machineName({ service, slot }: Pick<ClusterSlot, 'service' | 'slot'>): string {
  return `${service}-${slot}`
}

/** Maximum number of machines listed in one message. */
const MAX_NAMED = 3

/**
 * Formats a list of machines with the names that commands accept: `worker-3@cern, worker-0@aws, worker-1@aws and 2
 * more`.
 */
export function nameMachines(machines: readonly Pick<ClusterSlot, 'service' | 'cloud' | 'slot'>[]): string {
  const named = machines.slice(0, MAX_NAMED).map((one) => `${machineName(one)}@${one.cloud}`)
  return named.join(', ') + (machines.length > MAX_NAMED ? ` and ${machines.length - MAX_NAMED} more` : '')
}

/** Abbreviates a PeerId to its last characters, since all PeerIds share a prefix. */
export function shortPeer(peer: string): string {
  return peer.length <= 10 ? peer : `…${peer.slice(-8)}`
}

/** Slots with an unused, unexpired token, in order of issue. */
export function awaitedSlots(entries: readonly SlotEntry[], now: number): readonly AwaitedSlot[] {
  return givenSlots(entries)
    .filter((one) => one.holder === undefined && one.expiresAt > now)
    .map(({ service, cloud, slot, generation, expiresAt }) => ({ service, cloud, slot, generation, expiresAt }))
}

/** Chooses the slot and generation of the next machine. @throws {SlotError} */
export function chooseSlot(request: NewClusterMachine, facts: SlotFacts): ClusterSlot {
  const given = givenSlots(facts.entries)
  const taken = uniqueSlots(given.filter((one) => isTaken(one, facts)))
  const { service, cloud } = request
  const bounds = boundsOf(request, facts.definition)
  const slot = request.slot ?? lowestFree(taken.filter((one) => isAt(one, request)))
  if (request.slot !== undefined && request.slot >= bounds.slots) {
    throw new SlotError('no-such-slot', `The slots of ${service} are 0 to ${bounds.slots - 1}.`)
  }
  const isReplacement = taken.some((one) => isAt(one, request) && one.slot === slot)
  if (slot >= bounds.slots || (!isReplacement && bounds.isFull(taken))) {
    throw new SlotError('no-free-slot', `There is no free slot for ${service} in ${cloud}.`)
  }
  const before = given.filter((one) => isAt(one, request) && one.slot === slot)
  const generation = Math.max(0, ...before.map((one) => one.generation + (one.holder === undefined ? 0 : 1)))
  return { service, cloud, slot, generation }
}

interface Bounds {
  /** Exclusive upper bound of the slot numbers. */
  readonly slots: number
  readonly isFull: (taken: readonly GivenSlot[]) => boolean
}

/**
 * Slots are numbered from 0 in each cloud. The count limit applies per cloud for per-cloud services, and cluster-wide
 * for all others.
 */
function boundsOf({ service, cloud }: NewClusterMachine, definition: ClusterDefinition): Bounds {
  const defined = definition.services.find(({ name }) => name === service)
  const where = definition.clouds.find(({ name }) => name === cloud)
  if (defined === undefined) throw new SlotError('no-such-slot', `The definition has no service ${service}.`)
  if (where === undefined) throw new SlotError('no-such-slot', `The definition has no cloud ${cloud}.`)
  const maxCount = (defined.kind === 'scalable' ? defined.max : defined.count) ?? Number.POSITIVE_INFINITY
  const inCloud = where.max ?? Number.POSITIVE_INFINITY
  return {
    slots: maxCount,
    isFull(taken) {
      const same = taken.filter((one) => one.service === service)
      const counted = defined.kind === 'per-cloud' ? same.filter((one) => one.cloud === cloud) : same
      return counted.length >= maxCount || taken.filter((one) => one.cloud === cloud).length >= inCloud
    },
  }
}

/** Counts a slot's current machine and its pending replacement only once. */
function uniqueSlots(given: readonly GivenSlot[]): readonly GivenSlot[] {
  return [...new Map(given.map((one) => [JSON.stringify([one.service, one.cloud, one.slot]), one])).values()]
}

function isTaken(one: GivenSlot, { isRevoked, now }: SlotFacts): boolean {
  return one.holder === undefined ? one.expiresAt > now : !isRevoked(one.holder)
}

function isAt(one: ClusterSlot, request: NewClusterMachine): boolean {
  return one.service === request.service && one.cloud === request.cloud
}

function lowestFree(taken: readonly GivenSlot[]): number {
  const slots = new Set(taken.map(({ slot }) => slot))
  let slot = 0
  while (slots.has(slot)) slot += 1
  return slot
}

/** The newest used token and the newest unused token of each slot. */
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
