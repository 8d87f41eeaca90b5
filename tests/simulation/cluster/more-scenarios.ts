import type { World } from '@muster/cloud-agent/simulator/world.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { workersOf } from './invariants.ts'
import {
  atMost,
  FARM,
  farmWith,
  HONEST,
  LYING,
  MINUTE,
  made,
  runUntil,
  type Scenario,
  SECOND,
  SLOTS,
  scenario,
  submit,
} from './scenario.ts'
import { restartWhileBooting } from './scenarios.ts'

/** The same on three clouds, and with fewer workers than jobs could use. */
const SMALL_FARM: ClusterDefinition = {
  ...farmWith({ max: 40 }),
  clouds: [...FARM.clouds, { name: 'geneva' }],
}

/** A machine that a list leaves out stays for a minute more, and no time would hold for all seeds. */
const LATE_LISTS = { ...LYING, omissions: 0, doubles: 0.5 }

const lateCloud = scenario({
  name: 'the head starts again, and one cloud answers only after minutes: its machines are not made elsewhere',
  async play(cluster) {
    submit(cluster, 20, 16)
    await cluster.run(MINUTE)
    cluster.network.cut('cern', 'torino')
    cluster.restartHead()
    await cluster.run(10 * MINUTE)
  },
  judge: (cluster) => atMost(20, made(cluster), 'workers made'),
})

const move = scenario({
  name: 'the workers of a cloud are moved elsewhere while agents and head start again: each ends its jobs first, and others take over',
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
    return [...atMost(0, torino.world.serving('worker'), 'workers stay'), ...atMost(0, cluster.queue.lost, 'jobs lost')]
  },
})

const wishes = scenario({
  name: 'workers ask to be moved while agents and head start again: each is replaced once, and no job is lost',
  definition: farmWith({ max: 10 }),
  surge: 1,
  travel: { lost: 0.1, repeated: 0.1, late: 0 },
  async play(cluster) {
    submit(cluster, 100, 4)
    await cluster.run(7 * MINUTE)
    const torino = cluster.site('torino')
    const asking = workersOf(torino)
      .filter(({ phase }) => phase === 'joined')
      .slice(0, 2)
    for (const place of asking) torino.hearWish(place, {})
    cluster.agentDeaths = 0.02
    await cluster.run(cluster.random.integer(5 * MINUTE))
    cluster.restartHead()
    const staying = () => asking.filter(({ name }) => torino.world.ledger.places.has(name)).length
    await runUntil(cluster, 28 * MINUTE, () => staying() === 0)
    return [...atMost(0, staying(), 'workers stay'), ...atMost(12, made(cluster), 'workers made')]
  },
  judge: (cluster) => atMost(0, cluster.queue.lost, 'jobs lost'),
})

const lostTogether = scenario({
  name: 'workers are lost together with the head: the next one has their jobs begun again at once',
  async play(cluster) {
    submit(cluster, 20, 36)
    await cluster.run(10 * MINUTE)
    const workers = cluster.sites.flatMap(({ world }) => {
      const some = world.members('worker').slice(0, 2)
      for (const place of [...some, ...world.members('head')]) world.evictions.announce(place, world.now, false)
      return some
    })
    await cluster.run(15 * MINUTE)
    return atMost(0, workers.length * SLOTS - cluster.queue.lost, 'jobs still wait for machines that are gone')
  },
})

const crowdedOut = scenario({
  name: 'the head is lost while workers fill all clouds, and somebody takes its room: one of them leaves for it, and no other',
  async play(cluster) {
    for (const { world } of cluster.sites) world.cloud.quota = 10
    submit(cluster, 40, 44)
    await cluster.run(8 * MINUTE)
    const { world } = cluster.site('cern')
    for (const place of world.members('head')) world.evictions.announce(place, world.now, false)
    world.cloud.quota -= 1
    // A worker may finish its jobs for ten minutes, and then the head has to boot.
    await cluster.run(24 * MINUTE)
    const heads = world.members('head').length
    const workers = cluster.sites.reduce((sum, site) => sum + site.world.serving('worker'), 0)
    for (const site of cluster.sites) site.world.cloud.quota = Infinity
    return [
      ...(heads === 1 ? [] : ['there is no head']),
      ...(workers === 18 ? [] : [`${workers} workers are left of 18`]),
      ...atMost(SLOTS, cluster.queue.lost, 'jobs lost'),
    ]
  },
})

const lossyHead = scenario({
  name: 'a fifth of all messages is lost, and the head starts again while machines boot: nothing is asked for twice',
  travel: { lost: 0.2, repeated: 0, late: 0 },
  play: restartWhileBooting,
  judge: (cluster) => atMost(20, made(cluster), 'workers made'),
})

const storm = scenario({
  name: 'all faults at once: there are never more workers than the cluster may have',
  definition: SMALL_FARM,
  lies: LYING,
  travel: { lost: 0.2, repeated: 0.3, late: 0.2 },
  async play(cluster) {
    const { random, network, sites } = cluster
    cluster.agentDeaths = 0.05
    const ways = sites.flatMap(({ name: from }) => sites.map(({ name: to }) => [from, to] as const))
    for (let round = 0; round < 12; round += 1) {
      submit(cluster, random.integer(40))
      if (random.fraction() < 0.4) cluster.restartHead()
      for (const { world } of sites) world.cloud.quota = 5 + random.integer(40)
      network.heal()
      for (const [from, to] of ways) if (from !== to && random.fraction() < 0.2) network.cut(from, to)
      await cluster.run(random.integer(7 * MINUTE))
    }
    for (const { world } of sites) world.cloud.quota = Infinity
  },
})

const lostJournal = scenario({
  name: 'an agent begins anew without its journal: it takes its machines over, and makes none of them again',
  async play(cluster) {
    submit(cluster, 8, 16)
    await cluster.run(8 * MINUTE)
    const { world } = cluster.site('torino')
    const before = world.cloud.changes
    world.replaceAgent()
    await cluster.run(3 * MINUTE)
    return atMost(0, world.cloud.changes - before, 'machines made or ended')
  },
  judge: (cluster) => [...atMost(8, made(cluster), 'workers made'), ...atMost(0, cluster.queue.lost, 'jobs lost')],
})

const largeBurst = scenario({
  name: '400 jobs of an hour at once, and some machines never boot: at most one in a hundred is never used',
  // The limit must not be what stops it.
  definition: farmWith({ max: 200 }),
  lies: { ...HONEST, badBoots: 0.05 },
  async play(cluster) {
    submit(cluster, 100, 60)
  },
  judge: (cluster) => [
    ...atMost(105, made(cluster), 'workers made'),
    ...atMost(1, made(cluster) - cluster.queue.used.size, 'never used'),
  ],
})

const doubles = scenario({
  name: 'clouds make two machines of one request: one is gone within 90 s after they list both',
  lies: LATE_LISTS,
  async play(cluster) {
    submit(cluster, 20)
    const seconds = new Map<string, number>()
    for (let step = 0; step < 180; step += 1) {
      await cluster.run(5 * SECOND)
      const names = cluster.sites.flatMap(({ world }) => listedTwice(world))
      for (const name of names) seconds.set(name, (seconds.get(name) ?? 0) + 5)
    }
    if (seconds.size === 0) return ['no machine is made twice']
    return atMost(90, Math.max(...seconds.values()), 'seconds with two machines')
  },
})

/** Names of places for which a cloud would list two machines now. */
function listedTwice({ cloud, now }: World): readonly string[] {
  const names = cloud.living(now).flatMap(({ mark, listedFrom }) => (listedFrom <= now ? mark.name : []))
  return names.filter((name, at) => names.indexOf(name) < at)
}

const orphans = scenario({
  name: 'agents are killed while clouds make machines twice: what has no place is gone within 120 s after they list it',
  lies: LATE_LISTS,
  unownedMs: 120 * SECOND,
  async play(cluster) {
    cluster.agentDeaths = 0.2
    submit(cluster, 12)
    await cluster.run(25 * MINUTE)
  },
})

const heal = scenario({
  name: 'a cloud that is half filled is cut off for ten minutes: a minute after the heal, the head hears its workers and its agent follows',
  async play(cluster) {
    const { network, random, mesh } = cluster
    submit(cluster, 12, 24)
    await cluster.run(3 * MINUTE)
    const way = random.integer(3)
    if (way !== 0) network.cut('cern', 'torino')
    if (way !== 1) network.cut('torino', 'cern')
    await cluster.run(10 * MINUTE + random.integer(MINUTE))
    const torino = cluster.site('torino')
    const healedAt = torino.world.now
    network.heal()
    await cluster.run(60 * SECOND)
    const alive = new Set(mesh.viewOfHead().flatMap(({ peer, status }) => (status === 'alive' ? peer : [])))
    const missed = torino.members().filter(({ peer }) => !alive.has(peer))
    return [
      ...atMost(0, missed.length, 'workers are not heard by the head'),
      ...((torino.headSpokeAt() ?? 0) > healedAt ? [] : ['the agent has no new word of the head']),
    ]
  },
  judge: (cluster) => [...atMost(15, made(cluster), 'workers made'), ...atMost(0, cluster.queue.lost, 'jobs lost')],
})

const holesInTurn = scenario({
  name: 'all jobs fail at once on one worker after the other: their cloud is closed after five',
  definition: farmWith({ max: 1 }),
  async play(cluster) {
    const { cloud } = cluster.site('torino').world
    // The head fills it.
    cluster.site('cern').world.cloud.quota = 1
    cluster.blackHoles.add('torino')
    submit(cluster, 100)
    await runUntil(cluster, 90 * MINUTE, () => cluster.queue.used.size >= 5)
    // After half an hour one more is tried.
    await cluster.run(25 * MINUTE)
    const { waiting, used } = cluster.queue
    cluster.queue.cancel()
    return [
      ...(used.size === 5 ? [] : [`${used.size} workers get jobs, not five`]),
      // One more is asked for when the fifth leaves, and ended before it boots.
      ...atMost(6, cloud.machines.size, 'workers made'),
      ...(waiting > 0 ? [] : ['the queue is eaten']),
    ]
  },
})

const wrongClock = (agentAheadMs: number) =>
  scenario({
    name: 'the clock of one agent is two minutes off, and the head starts again: its cloud does its part, and nothing is asked for twice',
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

/** Moves, heads and journals that are lost, several faults at once, and bounds that the first scenarios do not look at. */
export const MORE_SCENARIOS = {
  ...{ lateCloud, move, wishes, lostTogether, crowdedOut, lossyHead, storm, lostJournal },
  ...{ largeBurst, doubles, orphans, heal, holesInTurn, agentClock },
} as const
