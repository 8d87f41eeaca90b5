/** A request for a slot. */
export interface SlotRequest {
  /**
   * The nested groups among which capacity is shared evenly, widest first. All requests to one pool must have the same
   * depth. See `groupsOf`.
   */
  readonly groups: readonly string[]
  /** The capacity that it uses. @default 1 */
  readonly size?: number
  /** Additional limits, such as per pairing or account, that apply regardless of the groups. */
  readonly budgets?: readonly Budget[]
  /** Called at most once, when the slot is reassigned to a less-served group. The holder must stop its work. */
  readonly evict: () => void
  /**
   * Throughput, for example in bytes per second. The slowest holder is evicted first. @default all equal: the oldest is
   * evicted first
   */
  readonly rate?: () => number
}

/** Limits the capacity used under one name to `max`. */
export interface Budget {
  readonly name: string
  readonly max: number
}

/**
 * A bounded pool of slots that no client can monopolize.
 *
 * While capacity is free, every request succeeds. When the pool is full, a new request evicts a holder from a group
 * that uses more than its own, comparing the widest groups first. One address, network or account can therefore use the
 * whole pool, but only while no one else needs it.
 */
export interface FairSlots {
  /** @returns an idempotent function that releases the slot; undefined if no slot is available */
  take(input: SlotRequest): (() => void) | undefined
  /** How much of the capacity is in use. */
  readonly taken: number
}

/** The size of a slot pool. */
export interface FairSlotsOptions {
  readonly capacity: number
  /** A holder with a lower rate can be evicted by any request. @default 0 */
  readonly minRate?: number
}

interface Holder extends SlotRequest {
  readonly size: number
}

interface Group {
  size: number
  readonly groups: Map<string, Group>
  readonly holders: Set<Holder>
}

/** Creates an empty slot pool. */
export function createFairSlots({ capacity, minRate = 0 }: FairSlotsOptions): FairSlots {
  const root = createGroup()
  const spent = new Map<string, number>()

  function spend({ budgets = [], size }: Holder, sign: 1 | -1): void {
    for (const { name } of budgets) {
      const left = (spent.get(name) ?? 0) + sign * size
      if (left === 0) spent.delete(name)
      else spent.set(name, left)
    }
  }

  /** Chooses the holders to evict for a newcomer. @returns undefined, evicting no one, if that would not free enough */
  function evictForNewcomer(newcomer: Holder): readonly Holder[] | undefined {
    const leaving: Holder[] = []
    while (root.size + newcomer.size > capacity) {
      const next = idlest(root, minRate) ?? richest(root, newcomer.groups, newcomer.size)
      if (next === undefined) {
        for (const holder of leaving) add(root, holder)
        return undefined
      }
      remove(root, next)
      leaving.push(next)
    }
    return leaving
  }

  return {
    take(input) {
      const holder = { ...input, size: input.size ?? 1 }
      const isWithinBudget = ({ name, max }: Budget) => (spent.get(name) ?? 0) + holder.size <= max
      if (holder.size > capacity || !(input.budgets ?? []).every(isWithinBudget)) return undefined
      const leaving = evictForNewcomer(holder)
      if (leaving === undefined) return undefined
      add(root, holder)
      spend(holder, 1)
      for (const one of leaving) {
        spend(one, -1)
        one.evict()
      }
      return () => {
        if (remove(root, holder)) spend(holder, -1)
      }
    },
    get taken() {
      return root.size
    },
  }
}

function createGroup(): Group {
  return { size: 0, groups: new Map(), holders: new Set() }
}

function add(root: Group, holder: Holder): void {
  let group = root
  group.size += holder.size
  for (const name of holder.groups) {
    const inner = group.groups.get(name) ?? createGroup()
    group.groups.set(name, inner)
    inner.size += holder.size
    group = inner
  }
  group.holders.add(holder)
}

/** @returns false if the holder was already removed */
function remove(group: Group, holder: Holder, depth = 0): boolean {
  const name = holder.groups[depth]
  const inner = name === undefined ? undefined : group.groups.get(name)
  const isRemoved =
    name === undefined ? group.holders.delete(holder) : inner !== undefined && remove(inner, holder, depth + 1)
  if (!isRemoved) return false
  group.size -= holder.size
  if (name !== undefined && inner?.size === 0) group.groups.delete(name)
  return true
}

/** Returns the slowest holder if its rate is below `minRate`. */
function idlest(root: Group, minRate: number): Holder | undefined {
  if (minRate === 0) return undefined
  const slowest = slowestOf(holdersIn(root))
  return slowest !== undefined && rateOf(slowest) < minRate ? slowest : undefined
}

/**
 * Returns the holder to evict for a newcomer. It comes from the largest group, unless the newcomer's group would then
 * be larger; in that case the search continues within the newcomer's own group.
 */
function richest(group: Group, [name, ...inner]: readonly string[], size: number): Holder | undefined {
  if (name === undefined) return undefined
  const own = group.groups.get(name)
  const other = largest(group, own)
  if (other !== undefined && other.size - size >= (own?.size ?? 0) + size) return evictionCandidate(other)
  return own === undefined ? undefined : richest(own, inner, size)
}

function evictionCandidate(group: Group): Holder | undefined {
  const inner = largest(group, undefined)
  return inner === undefined ? slowestOf(group.holders) : evictionCandidate(inner)
}

function largest(group: Group, except: Group | undefined): Group | undefined {
  let found: Group | undefined
  for (const inner of group.groups.values()) {
    if (inner !== except && inner.size > (found?.size ?? 0)) found = inner
  }
  return found
}

function* holdersIn(group: Group): Generator<Holder> {
  yield* group.holders
  for (const inner of group.groups.values()) yield* holdersIn(inner)
}

/** Returns the slowest holder; the oldest wins a tie. */
function slowestOf(holders: Iterable<Holder>): Holder | undefined {
  let slowest: Holder | undefined
  for (const holder of holders) {
    if (slowest === undefined || rateOf(holder) < rateOf(slowest)) slowest = holder
  }
  return slowest
}

function rateOf({ rate }: Holder): number {
  return rate?.() ?? Number.POSITIVE_INFINITY
}
