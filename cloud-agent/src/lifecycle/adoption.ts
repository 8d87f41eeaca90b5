import { instanceName, parseInstanceName } from '../cloud/instance-name.ts'
import type { DesiredState } from './diff-desired-state.ts'
import type { Orphan } from './garbage-collection.ts'
import { type InstanceRecord, newRecord } from './instance-record.ts'

/**
 * Instances without a record, by cluster tag. They are duplicates, or were created by a previous agent of this cloud.
 */
export type Orphans = ReadonlyMap<string, ClusterOrphans>

/** The orphaned instances of one cluster. */
export interface ClusterOrphans {
  /** The orphans in the latest poll. */
  readonly machines: readonly Orphan[]
  /** The highest generation ever seen among them. New machines must exceed it. */
  readonly generation: number
  /** When the first orphan was seen, in epoch milliseconds. */
  readonly since: number
}

/** Updates the orphans from a poll of the cloud. Returns the same object if nothing changed. */
export function updateOrphans(previous: Orphans | undefined, listedOrphans: readonly Orphan[], now: number): Orphans {
  const next = new Map<string, ClusterOrphans>(
    Array.from(previous ?? [], ([tag, item]) => [tag, { ...item, machines: [] }]),
  )
  for (const [tag, machines] of Map.groupBy(listedOrphans, ({ name }) => parseInstanceName(name)?.clusterTag)) {
    if (tag === undefined) continue
    const { generation, since } = next.get(tag) ?? { generation: 0, since: now }
    const generations = machines.map(({ name }) => parseInstanceName(name)?.generation ?? 0)
    next.set(tag, { machines, generation: Math.max(generation, ...generations), since })
  }
  return previous !== undefined && isSame(previous, next) ? previous : next
}

function isSame(left: Orphans, right: Orphans): boolean {
  const textOf = (machines: Orphans) => JSON.stringify([...machines])
  return left.size === right.size && textOf(left) === textOf(right)
}

/** The result of adopting a cluster's instances after the journal was lost. */
export interface AdoptedMachines {
  /**
   * Recreated records in phase `joined`. The mesh later supplies their peer IDs, and machines that never appear there
   * are replaced.
   */
  readonly records: readonly InstanceRecord[]
  /** Orphans that cannot be adopted, because their names match no slot that the cluster can have now. */
  readonly remainingOrphans: readonly Orphan[]
}

/** Extra slots to search. Slots are allocated lowest first, so few lie above the machine count. */
const EXTRA_SLOTS = 64

/**
 * Recreates the records of orphaned instances. Names are hashes, so it computes the name of every plausible slot and
 * matches those. The original spec is unknown, so each instance is assumed to be up to date and on-demand.
 */
export function adoptMachines(
  { cluster, cloud, services }: DesiredState,
  machines: readonly Orphan[],
  now: number,
): AdoptedMachines {
  const unmatched = new Map(machines.filter(({ isEnding }) => !isEnding).map((item) => [item.name, item]))
  const generations = new Set([...unmatched.keys()].map((name) => parseInstanceName(name)?.generation ?? 0))
  const records: InstanceRecord[] = []
  for (const { service, count, specHash, size } of unmatched.size === 0 ? [] : services) {
    for (let slot = 0; slot < 2 * machines.length + count + EXTRA_SLOTS; slot += 1) {
      for (const generation of generations) {
        const seed = { cluster, slot: { service, cloud, slot, generation }, specHash, size }
        const found = unmatched.get(instanceName(cluster, seed.slot))
        if (found === undefined) continue
        unmatched.delete(found.name)
        const { id: instance, createdAt: requestedAt } = found
        records.push({ ...newRecord(seed, now), phase: 'joined', instance, requestedAt })
      }
    }
  }
  return { records, remainingOrphans: [...unmatched.values()] }
}
