import type { ClusterDefinition } from '@muster/contexts/wire/clusters.ts'
import { workersOf } from './invariants.ts'
import { atMost, FARM, farmWith, LYING, MINUTE, made, runUntil, SLOTS, scenario, submit } from './scenario.ts'
import { restartWhileBooting } from './scenarios.ts'

/** The same on three clouds, and with fewer workers than jobs could use. */
const SMALL_FARM: ClusterDefinition = {
  ...farmWith({ max: 40 }),
  clouds: [...FARM.clouds, { name: 'geneva' }],
}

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

/** Moves, heads that are lost, and several faults at once. */
export const MORE_SCENARIOS = { lateCloud, move, wishes, lostTogether, crowdedOut, lossyHead, storm } as const
