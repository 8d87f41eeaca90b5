import { endingOf, isServing, mayExist, type Place } from '@muster/cloud-agent/places/place.ts'
import { withPlaceChange } from '@muster/cloud-agent/scaling/evicted-workers.ts'
import { movingState } from '@muster/cloud-agent/scaling/moving-state.ts'
import type { ScalingTargets } from '@muster/cloud-agent/scaling/scaling-targets.ts'
import { CLUSTER } from '@muster/cloud-agent/simulator/world.ts'
import type { MoveWish } from '@muster/contexts/wire/assignments.ts'
import type { ClusterCloud, ClusterDefinition, ClusterService } from '@muster/contexts/wire/clusters.ts'
import type { ScaleAnswer } from '@muster/contexts/wire/scaling.ts'
import { workersOf } from '../cluster/invariants.ts'
import { HONEST, MINUTE, SLOTS } from '../cluster/scenario.ts'
import { createSimulatedCluster, type SimulatedCluster } from '../cluster/simulated-cluster.ts'

export const WORKERS = 20
export const STEP_MS = 5_000

/** A simulated cluster with all the workers that it may have, whose clouds have prices and spot machines. */
export interface BusyCluster extends Disposable {
  readonly cluster: SimulatedCluster
  /** Of an hour, by name of the cloud. */
  readonly prices: Map<string, number>
  /** The fewest workers that took jobs, and the most that moved or existed at a time. */
  readonly seen: { fewest: number; moving: number; most: number }
  /** Those that stay or are on their way. */
  workersIn(cloud: string): readonly Place[]
  /** Workers that have drained because they moved, as they were then. */
  readonly moved: ReadonlyMap<string, Place>
  /** What must never be, but for the machines above `max`. */
  broken(): readonly string[]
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
  const prices = new Map<string, number>()
  const agents: ScalingTargets[] = []
  const agentOf = (cloud: string) => agents[clouds.findIndex(({ name }) => name === cloud)] as ScalingTargets

  const cluster = createSimulatedCluster({
    ...{ seed: 1, definition, lies: HONEST, travel: { lost: 0, repeated: 0, late: 0 } },
    changeTargets(targets) {
      agents.push(targets)
      return targets
    },
  })
  const evictions = new Map<string, readonly Place[]>()

  for (const site of cluster.sites) {
    const { name, world, answer, step } = site
    const run = world.run.bind(world)
    world.run = (...steps) => {
      const { spot } = worker
      if (spot !== undefined) world.wishes = world.wishes.map((one) => (one.isFixed ? one : { ...one, spot }))
      run(...steps)
    }
    Object.assign(site, {
      // Simulated clouds offer no flavors, so their prices are put into the answers.
      async answer(...question: Parameters<typeof answer>) {
        const bytes = await answer(...question)
        const amount = prices.get(name)
        if (amount === undefined) return bytes
        const said = JSON.parse(new TextDecoder().decode(bytes)) as ScaleAnswer
        const facts = {
          known: agentOf(name).of(CLUSTER),
          wishes: new Set<string>(),
          isLost: () => false,
          now: world.now,
        }
        const priced = movingState(worker, workersOf(site), { ...facts, price: { amount, currency: 'EUR' } })
        const services = said.services.map((one) => ({ ...one, ...priced, price: amount }))
        return new TextEncoder().encode(JSON.stringify({ ...said, services }))
      },
      step(deaths: number) {
        for (const before of evictions.get(name) ?? []) {
          const after = { ...before, phase: 'draining', ending: endingOf('evicted') } as const
          agentOf(name).changeEvicted(CLUSTER, (evicted) => withPlaceChange(evicted, { before, after }, definition))
          world.evictions.announce(before.name, world.now + 2 * MINUTE, true)
        }
        evictions.delete(name)
        step(deaths)
      },
    })
  }

  await cluster.run(10 * MINUTE)
  cluster.queue.submit(jobs, () => (20 + 20 * cluster.random.fraction()) * MINUTE)
  await cluster.run(10 * MINUTE)
  const seen = { fewest: Number.POSITIVE_INFINITY, moving: 0, most: 0 }
  const moved = new Map<string, Place>()
  const look = () => {
    const all = cluster.sites.flatMap(({ name: cloud, world }) =>
      workersOf({ world }).map((place) => ({ ...place, slot: { ...place.slot, cloud } })),
    )
    const moving = all.filter(({ phase, ending }) => phase === 'draining' && ending?.reason === 'moved')
    for (const place of moving) moved.set(`${place.slot.cloud} ${place.name}`, place)
    seen.fewest = Math.min(seen.fewest, all.filter(({ phase }) => phase === 'joined').length)
    seen.moving = Math.max(seen.moving, moving.length)
    seen.most = Math.max(seen.most, all.filter((place) => mayExist(place) && place.phase !== 'deleting').length)
  }
  return {
    ...{ cluster, prices, seen, moved },
    workersIn: (cloud) =>
      workersOf(cluster.site(cloud))
        .filter(isServing)
        .map((place) => ({ ...place, slot: { ...place.slot, cloud } })),
    broken: () => cluster.broken.filter((text) => !text.includes('workers, of at most')),
    wish(place, wish) {
      const site = cluster.site(place.slot.cloud)
      agentOf(site.name).wishes.hear(place, wish, {
        service: () => worker,
        places: () => workersOf(site),
        now: site.world.now,
      })
    },
    evict: (cloud, places) => void evictions.set(cloud, places),
    async run(ms) {
      for (let left = ms; left > 0; left -= STEP_MS) {
        await cluster.run(STEP_MS)
        look()
      }
    },
    [Symbol.dispose]: cluster.stop,
  }
}
