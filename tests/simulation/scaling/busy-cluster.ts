import { isServing, mayExist, type Place } from '@muster/cloud-agent/places/place.ts'
import type { MoveWish } from '@muster/protocol/wire/assignments.ts'
import type { ClusterCloud, ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters.ts'
import { workersOf } from '../cluster/invariants.ts'
import { HONEST, MINUTE, SLOTS } from '../cluster/scenario.ts'
import { createSimulatedCluster, type SimulatedCluster } from '../cluster/simulated-cluster.ts'

export const WORKERS = 20
export const STEP_MS = 5_000

/** A simulated cluster with all the workers that it may have, whose clouds have prices and spot machines. */
export interface BusyCluster extends Disposable {
  readonly cluster: SimulatedCluster
  /** The fewest workers that took jobs, and the most that moved or existed at a time. */
  readonly seen: { fewest: number; moving: number; most: number }
  /** Those that stay or are on their way. */
  workersIn(cloud: string): readonly Place[]
  /** Workers that have drained because they moved, as they were then. */
  readonly moved: ReadonlyMap<string, Place>
  /** @param amounts - of an hour, by name of the cloud */
  setPrices(amounts: Record<string, number>): void
  wish(place: Place, wish: MoveWish | undefined): void
  /** The agent hears the notices with its next step; the machines end two minutes later. */
  evict(cloud: string, places: readonly Place[]): void
  run(ms: number): Promise<void>
}

/** @param jobs - of 20 to 40 minutes each; by default so many that some always wait */
export async function startBusyCluster(
  more: Partial<ClusterService>,
  clouds: readonly ClusterCloud[],
  jobs = 5_000,
): Promise<BusyCluster> {
  const worker: ClusterService = { name: 'worker', kind: 'scalable', max: WORKERS, slotsPerVm: SLOTS, ...more }
  const definition: ClusterDefinition = {
    services: [{ name: 'head', kind: 'singleton', demand: { source: 'slurm' } }, worker],
    clouds: [...clouds],
  }
  const travel = { lost: 0, repeated: 0, late: 0 }
  const cluster = createSimulatedCluster({ seed: 1, definition, lies: HONEST, travel, surge: WORKERS / 10 })
  await cluster.run(10 * MINUTE)
  cluster.queue.submit(jobs, () => (20 + 20 * cluster.random.fraction()) * MINUTE)
  await cluster.run(10 * MINUTE)
  const seen = { fewest: Number.POSITIVE_INFINITY, moving: 0, most: 0 }
  const moved = new Map<string, Place>()
  const look = () => {
    const all = cluster.sites.flatMap(workersOf)
    const moving = all.filter(({ phase, ending }) => phase === 'draining' && ending?.reason === 'moved')
    for (const place of moving) moved.set(place.name, place)
    seen.fewest = Math.min(seen.fewest, all.filter(({ phase }) => phase === 'joined').length)
    seen.moving = Math.max(seen.moving, moving.length)
    seen.most = Math.max(seen.most, all.filter((place) => mayExist(place) && place.phase !== 'deleting').length)
  }
  return {
    ...{ cluster, seen, moved },
    workersIn: (cloud) => workersOf(cluster.site(cloud)).filter(isServing),
    setPrices(amounts) {
      for (const [cloud, amount] of Object.entries(amounts)) cluster.site(cloud).setPrice(amount)
    },
    wish: (place, wish) => cluster.site(place.slot.cloud).hearWish(place, wish),
    evict(cloud, places) {
      const { world } = cluster.site(cloud)
      for (const { name } of places) world.evictions.announce(name, world.now + 2 * MINUTE, true)
    },
    async run(ms) {
      for (let left = ms; left > 0; left -= STEP_MS) {
        await cluster.run(STEP_MS)
        look()
      }
    },
    [Symbol.dispose]: cluster.stop,
  }
}
