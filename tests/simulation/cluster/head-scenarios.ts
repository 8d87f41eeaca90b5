import { workersOf } from './invariants.ts'
import {
  atMost,
  clusterWith,
  MINUTE,
  made,
  neverBooted,
  RELIABLE,
  runUntil,
  type Scenario,
  SECOND,
  SLOTS,
  scenario,
  submit,
} from './scenario.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'

const burst = scenario({
  name: 'a burst of jobs, and some machines never boot: no more machines launch than are needed',
  faults: { ...RELIABLE, badBoots: 0.05 },
  async play(cluster) {
    submit(cluster, 50)
  },
  judge(cluster) {
    // The replacement for a machine that never booted may arrive after the jobs are done, because run times are
    // unknown.
    const late = Math.max(1, neverBooted(cluster))
    return [
      ...atMost(52, made(cluster), 'workers made'),
      ...atMost(late, made(cluster) - cluster.queue.used.size, 'never used'),
    ]
  },
})

const largeBurst = scenario({
  name: 'a burst of 400 one-hour jobs, and some machines never boot: at most one machine in a hundred is never used',
  // High enough that max is not what stops the scale-up.
  definition: clusterWith({ max: 200 }),
  faults: { ...RELIABLE, badBoots: 0.05 },
  async play(cluster) {
    submit(cluster, 100, 60)
  },
  judge: (cluster) => [
    ...atMost(105, made(cluster), 'workers made'),
    ...atMost(1, made(cluster) - cluster.queue.used.size, 'never used'),
  ],
})

/** Submits jobs for twenty workers, and restarts the head five times while they boot. */
async function restartWhileBooting(cluster: SimulatedCluster): Promise<undefined> {
  submit(cluster, 20)
  for (let restart = 0; restart < 5; restart += 1) {
    await cluster.run((10 + cluster.random.integer(60)) * SECOND)
    cluster.restartHead()
  }
}

const headRestarts = scenario({
  name: 'the head restarts while machines boot: nothing is requested twice',
  play: restartWhileBooting,
  judge: (cluster) => atMost(20, made(cluster), 'workers made'),
})

const lossyHead = scenario({
  name: 'a fifth of all messages are lost, and the head restarts while machines boot: nothing is requested twice',
  travel: { lost: 0.2, repeated: 0, late: 0 },
  play: restartWhileBooting,
  judge: (cluster) => atMost(20, made(cluster), 'workers made'),
})

const lateCloud = scenario({
  name: 'the head restarts, and one cloud is unreachable for minutes: its machines are not launched elsewhere',
  async play(cluster) {
    submit(cluster, 20, 16)
    await cluster.run(MINUTE)
    cluster.network.cut('cern', 'torino')
    cluster.restartHead()
    await cluster.run(10 * MINUTE)
  },
  judge: (cluster) => atMost(20, made(cluster), 'workers made'),
})

const wrongClock = (agentAheadMs: number) =>
  scenario({
    name: "one agent's clock is off by two minutes, and the head restarts: its cloud gets its share, and nothing is requested twice",
    agentAheadMs,
    play: restartWhileBooting,
    judge: (cluster) => [
      ...atMost(20, made(cluster), 'workers made'),
      ...atMost(0, cluster.queue.lost, 'jobs lost'),
      ...cluster.sites.flatMap(({ name, world }) =>
        world.cloud.machines.size >= 10 ? [] : `${name} has made too few`,
      ),
    ],
  })

const [clockAhead, clockBehind] = [wrongClock(2 * MINUTE), wrongClock(-2 * MINUTE)]

const agentClock: Scenario = {
  name: clockAhead.name,
  run: (seed, variant) => (seed % 2 === 0 ? clockAhead : clockBehind).run(seed, variant),
}

const move = scenario({
  name: 'a cloud is evacuated while the agents and head restart: its workers finish their jobs, and others take over',
  async play(cluster) {
    submit(cluster, 30, 16)
    await cluster.run(8 * MINUTE)
    const torino = cluster.site('torino')
    torino.leave()
    submit(cluster, 30)
    cluster.agentDeaths = cluster.random.fraction() < 0.5 ? 0.02 : 0
    await cluster.run(cluster.random.integer(5 * MINUTE))
    cluster.restartHead()
    await cluster.run(25 * MINUTE)
    return [
      ...atMost(0, torino.world.joinedCount('worker'), 'workers stay'),
      ...atMost(0, cluster.queue.lost, 'jobs lost'),
    ]
  },
})

const moveRequests = scenario({
  name: 'workers request moves while the agents and head restart: each is replaced once, and no job is lost',
  definition: clusterWith({ max: 10 }),
  surge: 1,
  travel: { lost: 0.1, repeated: 0.1, late: 0 },
  async play(cluster) {
    submit(cluster, 100, 4)
    await cluster.run(7 * MINUTE)
    const torino = cluster.site('torino')
    const requesting = workersOf(torino)
      .filter(({ phase }) => phase === 'joined')
      .slice(0, 2)
    for (const record of requesting) torino.requestMove(record, {})
    cluster.agentDeaths = 0.02
    await cluster.run(cluster.random.integer(5 * MINUTE))
    cluster.restartHead()
    const staying = () => requesting.filter(({ name }) => torino.world.state.records.has(name)).length
    await runUntil(cluster, 28 * MINUTE, () => staying() === 0)
    return [...atMost(0, staying(), 'workers stay'), ...atMost(12, made(cluster), 'workers made')]
  },
  judge: (cluster) => atMost(0, cluster.queue.lost, 'jobs lost'),
})

const lostTogether = scenario({
  name: 'workers are lost along with the head: the next head requeues their jobs immediately',
  async play(cluster) {
    submit(cluster, 20, 36)
    await cluster.run(10 * MINUTE)
    const workers = cluster.sites.flatMap(({ world }) => {
      const some = world.members('worker').slice(0, 2)
      for (const record of [...some, ...world.members('head')]) world.evictions.announce(record, world.now, false)
      return some
    })
    await cluster.run(15 * MINUTE)
    return atMost(0, workers.length * SLOTS - cluster.queue.lost, 'jobs still wait for machines that are gone')
  },
})

const crowdedOut = scenario({
  name: 'the head is lost while all clouds are full, and its capacity is taken: exactly one worker is preempted',
  async play(cluster) {
    for (const { world } of cluster.sites) world.cloud.quota = 10
    submit(cluster, 40, 44)
    await cluster.run(8 * MINUTE)
    const { world } = cluster.site('cern')
    for (const record of world.members('head')) world.evictions.announce(record, world.now, false)
    world.cloud.quota -= 1
    // The worker has ten minutes to finish its jobs, and then the head must boot.
    await cluster.run(24 * MINUTE)
    const heads = world.members('head').length
    const workers = cluster.sites.reduce((sum, site) => sum + site.world.joinedCount('worker'), 0)
    for (const site of cluster.sites) site.world.cloud.quota = Infinity
    return [
      ...(heads === 1 ? [] : ['there is no head']),
      ...(workers === 18 ? [] : [`${workers} workers are left of 18`]),
      ...atMost(SLOTS, cluster.queue.lost, 'jobs lost'),
    ]
  },
})

const blackHole = scenario({
  name: 'all jobs fail immediately in one cloud: it gets no more jobs, and the other clouds do the work',
  async play(cluster) {
    cluster.blackHoles.add('torino')
    submit(cluster, 60)
    await cluster.run(15 * MINUTE)
    const { failed } = cluster.queue
    await cluster.run(30 * MINUTE)
    // Detection takes five workers. Up to ten more have joined by then, and each fails ten jobs before it is removed.
    return [...atMost(150, failed, 'jobs failed'), ...atMost(20, cluster.queue.failed - failed, 'more jobs failed')]
  },
})

const holesInTurn = scenario({
  name: 'all jobs fail immediately on one worker after another: their cloud is closed after five',
  definition: clusterWith({ max: 1 }),
  async play(cluster) {
    const { cloud } = cluster.site('torino').world
    // The head uses the entire quota.
    cluster.site('cern').world.cloud.quota = 1
    cluster.blackHoles.add('torino')
    submit(cluster, 100)
    await runUntil(cluster, 90 * MINUTE, () => cluster.queue.used.size >= 5)
    // A trial worker would be launched after half an hour.
    await cluster.run(25 * MINUTE)
    const { waiting, used } = cluster.queue
    cluster.queue.cancel()
    return [
      ...(used.size === 5 ? [] : [`${used.size} workers get jobs, not five`]),
      // A sixth is requested when the fifth leaves, and is deleted before it boots.
      ...atMost(6, cloud.machines.size, 'workers made'),
      ...(waiting > 0 ? [] : ['the queue is eaten']),
    ]
  },
})

const behindNat = scenario({
  name: "one cloud's workers cannot reach the head: it gets only rare trial workers, and the other cloud does the work",
  // The first workers take up all of it.
  definition: clusterWith({ max: 10 }),
  async play(cluster) {
    const [cern, torino] = [cluster.site('cern'), cluster.site('torino')]
    torino.workerFault = 'reported'
    submit(cluster, 200, 16)
    await runUntil(cluster, 20 * MINUTE, () => torino.world.joinedCount('worker') > 0)
    await cluster.run(MINUTE)
    const [reason, first] = [torino.whyBlocked(), torino.world.cloud.machines.size]
    await cluster.run(13 * MINUTE)
    const early = torino.world.cloud.machines.size
    // The broken workers count against "max" for ten minutes, and then their replacements must boot.
    await cluster.run(5 * MINUTE)
    const elsewhere = cern.world.joinedCount('worker')
    cluster.agentDeaths = 0.01
    await cluster.run(95 * MINUTE)
    cluster.queue.cancel()
    return [
      ...(reason?.includes('cannot reach head:6817') === true ? [] : [`the reason is ${reason}`]),
      ...atMost(first, early, 'workers made in the first quarter of an hour'),
      ...atMost(0, 9 - elsewhere, 'workers are missing in the other cloud'),
      ...atMost(3, torino.world.cloud.machines.size - first, 'trial workers made'),
    ]
  },
})

const neverRegistering = scenario({
  name: 'workers never register, in any cloud: they are not relaunched in a loop, and a trial worker ends the block',
  definition: clusterWith({ max: 10 }),
  async play(cluster) {
    for (const site of cluster.sites) site.workerFault = 'silent'
    submit(cluster, 10)
    await cluster.run(60 * MINUTE)
    return atMost(14, made(cluster), 'workers made')
  },
  judge: ({ sites }) => (sites.some((site) => site.whyBlocked() === undefined) ? [] : ['all clouds stay blocked']),
})

const briefOutage = scenario({
  name: 'all workers lose the head for some minutes: launches resume as soon as they are back, and no job is lost',
  async play(cluster) {
    submit(cluster, 10, 40)
    await cluster.run(12 * MINUTE)
    for (const site of cluster.sites) site.workerFault = 'reported'
    await cluster.run(4 * MINUTE)
    for (const site of cluster.sites) site.workerFault = undefined
    await cluster.run(MINUTE)
    return cluster.sites.flatMap((site) => site.whyBlocked() ?? [])
  },
  judge: (cluster) => [...atMost(10, made(cluster), 'workers made'), ...atMost(0, cluster.queue.lost, 'jobs lost')],
})

/** The head's decisions: bursts, restarts, moves, black holes, unusable workers, and the loss of the head itself. */
export const HEAD_SCENARIOS = {
  burst,
  largeBurst,
  headRestarts,
  lossyHead,
  lateCloud,
  agentClock,
  move,
  moveRequests,
  lostTogether,
  crowdedOut,
  blackHole,
  holesInTurn,
  behindNat,
  neverRegistering,
  briefOutage,
} as const
