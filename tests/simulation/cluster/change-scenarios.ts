import { isActive } from '@muster/cloud-agent/lifecycle/instance-record.ts'
import { workerLimit } from '@muster/clusters/definition/surge.ts'
import { workersOf } from './invariants.ts'
import {
  atMost,
  clusterWith,
  FAULTY,
  MINUTE,
  made,
  runUntil,
  type Scenario,
  SECOND,
  scenario,
  submit,
} from './scenario.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'
import type { Revision } from './site.ts'

const SMALL = clusterWith({ max: 2, idleSeconds: 3600 })
const HIGHEST_MAX = 24
/** Time after which an agent has either new targets from the head, or none that launch anything. */
const SETTLE_MS = 3 * MINUTE

function deploy({ sites }: SimulatedCluster, revision: Revision): void {
  for (const site of sites) site.deploy(revision)
}

const idleUpdate = scenario({
  name: 'the flavor of idle workers changes: they are removed, and nothing is launched',
  definition: SMALL,
  async play(cluster) {
    submit(cluster, 2)
    await runUntil(cluster, 30 * MINUTE, () => cluster.queue.waiting + cluster.queue.running === 0)
    deploy(cluster, { definition: SMALL, flavor: 'other' })
    await cluster.run(5 * MINUTE)
    return atMost(0, cluster.sites.flatMap(workersOf).length, 'workers are left')
  },
  judge: (cluster) => atMost(2, made(cluster), 'workers made'),
})

const busyUpdate = scenario({
  name: 'the image of busy workers changes: they finish their jobs, and the clouds share one surge',
  definition: SMALL,
  async play(cluster) {
    submit(cluster, 6, 40)
    await cluster.run(10 * MINUTE)
    deploy(cluster, { definition: SMALL, image: 'newer' })
    await cluster.run(10 * MINUTE)
    const phases = cluster.sites.flatMap(workersOf).map(({ phase }) => phase)
    return phases.toSorted().join() === 'draining,draining,joined' ? [] : [`the workers are ${phases}`]
  },
  judge: (cluster) => atMost(0, cluster.queue.lost, 'jobs lost'),
})

const loweredMax = scenario({
  name: '"max" is lowered under load: the surplus workers finish their jobs and leave',
  definition: clusterWith({ max: 10 }),
  async play(cluster) {
    submit(cluster, 40)
    await cluster.run(8 * MINUTE)
    deploy(cluster, { definition: clusterWith({ max: 3 }) })
    await cluster.run(2 * MINUTE)
    return atMost(3, cluster.sites.flatMap(workersOf).filter(isActive).length, 'workers take jobs')
  },
  judge: (cluster) => atMost(0, cluster.queue.lost, 'jobs lost'),
})

const randomChanges = scenario({
  name: 'flavor, image, bounds and clouds change at random during load and faults: the bounds hold at every step',
  definition: clusterWith({ max: HIGHEST_MAX }),
  surge: workerLimit(HIGHEST_MAX) - HIGHEST_MAX,
  faults: FAULTY,
  travel: { lost: 0.1, repeated: 0.2, late: 0.1 },
  async play(cluster) {
    const { random, sites } = cluster
    cluster.agentDeaths = 0.02
    for (let round = 0; round < 8; round += 1) {
      submit(cluster, random.integer(20), 12)
      const max = 1 + random.integer(HIGHEST_MAX)
      const clouds = [
        { name: 'cern', weight: 1 },
        { name: 'torino', weight: 1, max: [0, 3, 100][random.integer(3)] ?? 0 },
      ]
      const definition = { ...clusterWith({ max, min: random.integer(2) }), clouds }
      const [flavor, image] = [random.integer(3) === 0 ? 'other' : 'small', `debian-${random.integer(2)}`] as const
      cluster.workerLimit = Math.max(cluster.workerLimit, workerLimit(max))
      for (const site of random.integer(2) === 0 ? sites : sites.toReversed()) {
        site.deploy({ definition, flavor, image })
        await cluster.run(random.integer(60) * SECOND)
      }
      if (random.integer(4) === 0) cluster.restartHead()
      await cluster.run(SETTLE_MS)
      cluster.workerLimit = workerLimit(max)
      for (const { world } of sites) {
        for (const record of world.members('worker').filter(() => random.integer(5) === 0))
          world.evictions.announce(record, world.now + 2 * MINUTE, true)
      }
      await cluster.run(random.integer(10) * MINUTE)
    }
    cluster.workerLimit = workerLimit(HIGHEST_MAX)
    deploy(cluster, { definition: clusterWith({ max: HIGHEST_MAX }) })
  },
})

const NAME_OF_GREEDY_HEAD = 'the head requests a thousand workers: the agent launches only "max" plus the surge'

const greedyHead: Scenario = {
  name: NAME_OF_GREEDY_HEAD,
  run(seed, variant) {
    let isGreedy = true
    const targets = [{ service: 'worker', count: 1000, limit: 1000, idle: [], why: [] }]
    return scenario({
      name: NAME_OF_GREEDY_HEAD,
      definition: { ...clusterWith({ max: 2 }), clouds: [{ name: 'cern' }] },
      surge: 1,
      async play(cluster) {
        await cluster.run(10 * MINUTE)
        isGreedy = false
        return made(cluster) === 3 ? [] : [`${made(cluster)} workers made`]
      },
    }).run(seed, {
      ...variant,
      changeExchange: (_, handle) => (request) => handle(isGreedy ? { ...request, targets } : request),
    })
  },
}

/** Changes of the definition while the cluster runs, and the bounds on its workers. */
export const CHANGE_SCENARIOS = { idleUpdate, busyUpdate, loweredMax, randomChanges, greedyHead } as const
