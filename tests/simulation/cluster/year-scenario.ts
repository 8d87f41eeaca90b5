import { SimulatedSleep } from '@muster/cloud-agent/simulator/simulated-sleep.ts'
import { workerLimit } from '@muster/clusters/definition/surge.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { workersOf } from './invariants.ts'
import { FAULTY, HOUR, MINUTE, SECOND, SLOTS, scenario, submit, TWO_CLOUDS } from './scenario.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'
import type { Revision } from './site.ts'

const OPERATIONS = 25
const HIGHEST_MAX = 4

const definitionWith = (max: number): ClusterDefinition => ({
  ...TWO_CLOUDS,
  services: [
    { name: 'head', kind: 'singleton', access: 'public', stateful: false, demand: { source: 'slurm' } },
    { name: 'worker', kind: 'scalable', max, slotsPerVm: SLOTS, idleSeconds: 60 },
  ],
  sleepAfter: '5m',
})

async function play(cluster: SimulatedCluster): Promise<readonly string[]> {
  const { random, sites, queue } = cluster
  const home = cluster.site('cern')
  const { world } = home
  const problems = new Set<string>()
  const pick = <T>(items: readonly T[]) => items[random.integer(Math.max(1, items.length))]
  const hasJobs = () => queue.waiting + queue.running > 0
  const sleep = new SimulatedSleep(world, home.deployment())
  sleep.use = () => (hasJobs() ? { kind: 'work', reason: 'jobs' } : undefined)
  sleep.hasOtherMachines = () => cluster.site('torino').members().length > 0
  const isAsleep = () => sleep.gate?.state === 'asleep'
  const isHeadUp = () => world.records('head').some((record) => record.phase === 'joined' && world.isMember(record))

  const until = async (goal: string, longestMs: number, isTrue: () => boolean) => {
    const end = world.now + longestMs
    do {
      await cluster.run(5 * SECOND)
      await sleep.step()
      if (isAsleep() && (hasJobs() || workersOf(home).length > 0)) problems.add('it sleeps with jobs or workers')
      if (isTrue()) return
    } while (world.now < end)
    problems.add(`timed out waiting for ${goal}`)
  }
  const logIn = () => until('a login', 2 * HOUR, () => sleep.logIn() && isHeadUp())
  let revision: Revision = { definition: home.definition() }
  const revise = (change: Partial<Revision>) => {
    revision = { ...revision, ...change }
    for (const site of sites) site.deploy(revision)
    sleep.deploy(home.deployment())
  }
  const strike = (action: 'stop' | 'delete') => {
    const target = pick(sites.flatMap((site) => site.members().map(({ address = '' }) => ({ site, address }))))
    const id = target?.address ?? world.records('head')[0]?.instance ?? ''
    const { cloud, now } = target?.site.world ?? world
    cloud.stop(id)
    if (action === 'delete') cloud.delete(id, now)
  }
  const operations = [
    () => until('sleep', 4 * HOUR, isAsleep),
    () => strike('stop'),
    () => strike('delete'),
    () => revise({ definition: definitionWith(1 + random.integer(HIGHEST_MAX)) }),
    () => revise({ flavor: revision.flavor === 'other' ? 'small' : 'other' }),
    () => revise({ headFlavor: revision.headFlavor === 'other' ? 'small' : 'other' }),
  ]

  cluster.agentDeaths = 0.01
  for (let count = 0; count < OPERATIONS && problems.size === 0; count += 1) {
    await pick(operations)?.()
    const resumeAt = world.now + random.integer(3) * random.integer(MINUTE)
    await until('a pause', HOUR, () => world.now >= resumeAt)
    // Otherwise the next operation may meet a sleeping cluster.
    if (random.integer(2) === 0) continue
    await logIn()
    submit(cluster, 1 + random.integer(2), 2)
  }
  await until('the last sleep', 4 * HOUR, () => isAsleep() && !isHeadUp())
  await logIn()
  return [...problems]
}

/** The operations of the `year` system test that need no files and no programs. */
export const year = scenario({
  name: 'a year of sleep, power cuts, lost machines and resizing: every login gets through, and every job is done',
  definition: definitionWith(HIGHEST_MAX),
  surge: workerLimit(HIGHEST_MAX) - HIGHEST_MAX,
  faults: FAULTY,
  play,
})
