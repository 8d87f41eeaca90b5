import type { CloudFaults } from '@muster/cloud-agent/simulator/simulated-cloud.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Travel } from './network.ts'
import { type ClusterOptions, createSimulatedCluster, type SimulatedCluster } from './simulated-cluster.ts'

export const SECOND = 1_000
export const MINUTE = 60 * SECOND
export const HOUR = 60 * MINUTE
export const SLOTS = 4

export const RELIABLE: CloudFaults = { lostResponses: 0, refusals: 0, listDelayMs: 0, omissions: 0, badBoots: 0 }
export const FAULTY: CloudFaults = {
  ...{ lostResponses: 0.3, refusals: 0.1, listDelayMs: 4 * MINUTE, omissions: 0.1, badBoots: 0, duplicates: 0.1 },
}
const GOOD_WAY: Travel = { lost: 0, repeated: 0, late: 0 }

/** Two clouds that are always open, and share the workers. */
export const TWO_CLOUDS: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
    { name: 'worker', kind: 'scalable', max: 100, slotsPerVm: SLOTS },
  ],
  clouds: ['cern', 'torino'].map((name) => ({ name, weight: 1 })),
}

/** `TWO_CLOUDS` with changes to the worker service. */
export function clusterWith(change: Partial<ClusterService>): ClusterDefinition {
  return {
    ...TWO_CLOUDS,
    services: TWO_CLOUDS.services.map((one) => (one.name === 'worker' ? { ...one, ...change } : one)),
  }
}

/** A cluster whose workers need a proxy in their cloud. */
export const CLUSTER_WITH_PROXIES: ClusterDefinition = {
  ...TWO_CLOUDS,
  services: [{ name: 'squid', kind: 'per-cloud' }, ...clusterWith({ dependsOn: ['squid'] }).services],
}

/** Safeguards to disable for a run. */
export type Tampering = Pick<ClusterOptions, 'missing' | 'changeTargets' | 'changeExchange'>

/** Overrides for one run. */
export type Variant = Tampering & Pick<ClusterOptions, 'createMesh'>

/** A fault and its expected outcome. */
export interface Scenario {
  readonly name: string
  /** @returns a message for each problem */
  run(seed: number, variant?: Variant): Promise<readonly string[]>
}

interface Play
  extends Partial<Pick<ClusterOptions, 'definition' | 'faults' | 'travel' | 'surge' | 'agentAheadMs' | 'unownedMs'>> {
  readonly name: string
  /** Starts with a running head and no jobs, and ends with the last fault. @returns the problems found */
  readonly play: (cluster: SimulatedCluster) => Promise<readonly string[] | undefined>
  /** Checks the entire run once all jobs are done. @returns the problems found */
  readonly judge?: (cluster: SimulatedCluster) => readonly string[]
}

/**
 * Defines a scenario. Every scenario also verifies that, once the faults end, all jobs finish and no machine is left
 * over.
 */
export function scenario({ name, play, judge = () => [], ...options }: Play): Scenario {
  return {
    name,
    async run(seed, variant = {}) {
      // Clocks differ by up to two minutes.
      const headAheadMs = ((seed % 3) - 1) * 2 * MINUTE
      // Only some seeds use JSON, because it takes a quarter of the run time.
      const isEncoded = seed % 20 === 1
      const common = { seed, headAheadMs, isEncoded, definition: TWO_CLOUDS, faults: RELIABLE, travel: GOOD_WAY }
      const cluster = createSimulatedCluster({ ...common, ...options, ...variant })
      await runUntil(cluster, HOUR, () => cluster.sites.every(isComplete))
      const found = (await play(cluster)) ?? []
      cluster.network.heal()
      cluster.blackHoles.clear()
      for (const site of cluster.sites) site.workerFault = undefined
      cluster.agentDeaths = 0
      await runUntil(cluster, 12 * HOUR, () => leftOver(cluster).length === 0)
      cluster.stop()
      return [...cluster.broken, ...found, ...judge(cluster), ...leftOver(cluster)]
    },
  }
}

/** Runs minute by minute until the condition is true or the timeout expires. */
export async function runUntil(cluster: SimulatedCluster, longestMs: number, isTrue: () => boolean): Promise<void> {
  for (let left = longestMs; left > 0 && !isTrue(); left -= MINUTE) await cluster.run(MINUTE)
}

/** Whether all machines that a cloud needs without jobs have joined. */
function isComplete({ world }: SimulatedCluster['sites'][number]): boolean {
  return world.specs.length > 0 && world.specs.every(({ service, count }) => world.joinedCount(service) === count)
}

function leftOver({ queue, sites }: SimulatedCluster): readonly string[] {
  const jobs = queue.waiting + queue.running
  return [
    ...(jobs === 0 ? [] : [`${jobs} jobs are never done`]),
    ...sites.flatMap(({ name, world }) => {
      const fixed = world.specs.reduce((sum, { isFixed, count }) => sum + (isFixed ? count : 0), 0)
      const [living, records] = [world.cloud.existingMachines(world.now).length, world.state.records.size]
      return living === fixed && records === fixed
        ? []
        : [`${name}: ${living} machines and ${records} places are left of ${fixed}`]
    }),
  ]
}

/** Number of machines launched for jobs, excluding duplicates and machines that never boot. */
export function made({ sites }: SimulatedCluster): number {
  const fixed = sites.flatMap(({ world }) => world.specs).filter(({ isFixed }) => isFixed)
  const all = sites.flatMap(({ world }) => [...world.cloud.machines.values()])
  return (
    all.filter(({ bootsAt, isDuplicate }) => Number.isFinite(bootsAt) && !isDuplicate).length -
    fixed.reduce((sum, { count }) => sum + count, 0)
  )
}

/** Number of machines that were created but never booted. */
export function neverBooted({ sites }: SimulatedCluster): number {
  return sites.flatMap(({ world }) => [...world.cloud.machines.values()]).filter(({ bootsAt }) => bootsAt === Infinity)
    .length
}

/** Returns a problem message if a number exceeds its limit. */
export function atMost(most: number, actual: number, what: string): readonly string[] {
  return actual <= most ? [] : [`${actual} ${what}, of at most ${most}`]
}

/**
 * Submits enough jobs to fill `workers` workers. Jobs are kept short, because the behavior under test occurs while
 * machines start and leave.
 *
 * @param minutes - mean job duration; the shortest job takes three quarters of it
 */
export function submit({ queue, random }: SimulatedCluster, workers: number, minutes = 8): void {
  queue.submit(workers * SLOTS, () => (0.75 + random.fraction() / 2) * minutes * MINUTE)
}
