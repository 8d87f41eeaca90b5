import type { CloudLies } from '@muster/cloud-agent/simulator/simulated-cloud.ts'
import type { ClusterDefinition } from '@muster/contexts/wire/clusters.ts'
import { CLOUD_SCENARIOS } from './cloud-scenarios.ts'
import { workersOf } from './invariants.ts'
import {
  atMost,
  FARM,
  FARM_WITH_PROXIES,
  farmWith,
  HONEST,
  MINUTE,
  made,
  neverBooted,
  runUntil,
  SECOND,
  SLOTS,
  scenario,
  submit,
} from './scenario.ts'

const LYING: CloudLies = {
  ...{ lostAnswers: 0.3, refusals: 0.1, listDelayMs: 4 * MINUTE, omissions: 0.1, badBoots: 0, doubles: 0.1 },
}
/** The same on three clouds, and with fewer workers than jobs could use. */
const SMALL_FARM: ClusterDefinition = {
  ...farmWith({ max: 40 }),
  clouds: [...FARM.clouds, { name: 'geneva' }],
}

const burst = scenario({
  name: 'many jobs at once, and some machines never boot: no more are made than are needed',
  lies: { ...HONEST, badBoots: 0.05 },
  async play(cluster) {
    submit(cluster, 50)
  },
  judge(cluster) {
    // One that replaces a machine which never booted may come when its jobs are done: nobody knows when others end theirs.
    const late = Math.max(1, neverBooted(cluster))
    return [
      ...atMost(52, made(cluster), 'workers made'),
      ...atMost(late, made(cluster) - cluster.queue.used.size, 'never used'),
    ]
  },
})

const headRestarts = scenario({
  name: 'the head starts again while machines boot: nothing is asked for twice',
  async play(cluster) {
    submit(cluster, 20)
    for (let restart = 0; restart < 5; restart += 1) {
      await cluster.run((10 + cluster.random.integer(60)) * SECOND)
      cluster.restartHead()
    }
  },
  judge: (cluster) => atMost(20, made(cluster), 'workers made'),
})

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

const lostAnswers = scenario({
  name: 'clouds lose answers, refuse, and hide machines for minutes: nothing is made twice',
  lies: LYING,
  async play(cluster) {
    submit(cluster, 20)
  },
  judge: (cluster) => atMost(22, made(cluster), 'workers made'),
})

const agentsDie = scenario({
  name: 'agents are killed between any two of their steps: nothing is made twice, and nothing is left',
  lies: LYING,
  async play(cluster) {
    cluster.agentDeaths = 0.2
    submit(cluster, 20)
    await cluster.run(25 * MINUTE)
  },
  judge: (cluster) => atMost(22, made(cluster), 'workers made'),
})

const badWay = scenario({
  name: 'words of the head are lost, repeated, and come minutes late: old ones change nothing',
  travel: { lost: 0.1, repeated: 0.5, late: 0.1 },
  async play(cluster) {
    for (const workers of [20, 5, 15]) {
      submit(cluster, workers)
      await cluster.run(15 * MINUTE)
    }
  },
  judge: (cluster) => atMost(50, made(cluster), 'workers made'),
})

const partition = scenario({
  name: 'a cloud that is half filled is cut off for ten minutes: its workers go on, and few others are made',
  async play(cluster) {
    submit(cluster, 50, 16)
    await cluster.run((1 + cluster.random.integer(3)) * MINUTE)
    const ways = [
      ['cern', 'torino'],
      ['torino', 'cern'],
    ] as const
    // One way may be enough.
    const cut = ways.filter(() => cluster.random.fraction() < 0.7)
    for (const [from, to] of cut.length === 0 ? ways : cut) cluster.network.cut(from, to)
    await cluster.run(10 * MINUTE)
  },
  judge: (cluster) => atMost(62, made(cluster), 'workers made'),
})

const longPartition = scenario({
  name: 'a cloud is cut off for long: it makes no machine on old words, and afterwards there is one cluster',
  async play(cluster) {
    submit(cluster, 30, 20)
    await cluster.run(8 * MINUTE)
    cluster.network.cut('cern', 'torino')
    cluster.network.cut('torino', 'cern')
    await cluster.run(5 * MINUTE)
    const { world } = cluster.site('torino')
    const before = world.cloud.machines.size
    for (const place of world.members('worker').slice(0, 3)) world.evictions.announce(place, world.now, false)
    await cluster.run(12 * MINUTE)
    submit(cluster, 10)
    await cluster.run(12 * MINUTE)
    return atMost(before, world.cloud.machines.size, 'machines made where nobody knows whether they are needed')
  },
})

const frozen = scenario({
  name: 'a sixth of the workers stands still again and again, for seconds: none is replaced',
  async play(cluster) {
    submit(cluster, 30, 32)
    await cluster.run(8 * MINUTE)
    const workers = cluster.sites.flatMap((site) => site.world.members('worker').map((place) => ({ site, place })))
    const chosen = workers.filter((_, index) => index % 6 === 0)
    for (let minute = 0; minute < 15; minute += 1) {
      for (const { site, place } of chosen) site.world.mute(16 * SECOND, place)
      await cluster.run(MINUTE)
    }
  },
  judge: (cluster) => atMost(30, made(cluster), 'workers made'),
})

const blindAgent = scenario({
  name: 'an agent hears nobody any more: it ends none of its machines',
  async play(cluster) {
    submit(cluster, 20, 40)
    await cluster.run(8 * MINUTE)
    const { world } = cluster.site('torino')
    const before = world.members('worker')
    world.isCutOff = true
    await cluster.run(15 * MINUTE)
    const lost = before.filter((place) => !world.members('worker').includes(place))
    const alarm = world.ledger.alarm?.reason
    world.isCutOff = false
    await cluster.run(5 * MINUTE)
    return [
      ...atMost(0, lost.length, 'workers ended'),
      ...(alarm === 'many-silent' ? [] : ['the agent has not noticed it']),
      ...(world.ledger.alarm === undefined ? [] : ['the agent does not go on']),
    ]
  },
})

const lostProxy = scenario({
  name: 'the proxy of a cloud is lost: another one comes before any further worker, and workers stay',
  definition: FARM_WITH_PROXIES,
  async play(cluster) {
    submit(cluster, 10, 32)
    await cluster.run(8 * MINUTE)
    const { world } = cluster.site('cern')
    const before = world.members('worker')
    for (const place of world.members('squid')) world.evictions.announce(place, world.now, false)
    submit(cluster, 10)
    await cluster.run(15 * MINUTE)
    const lost = before.filter((place) => !world.members('worker').includes(place))
    return [
      ...atMost(0, lost.length, 'workers ended'),
      ...(world.serving('squid') === 1 ? [] : ['there is no other proxy']),
      ...(made(cluster) > before.length + 1 ? [] : ['no more workers come']),
    ]
  },
})

const blackHole = scenario({
  name: 'all jobs fail at once in one cloud: it gets no more of them, and the others do the work',
  async play(cluster) {
    cluster.blackHoles.add('torino')
    submit(cluster, 100)
    await cluster.run(15 * MINUTE)
    const { failed } = cluster.queue
    await cluster.run(30 * MINUTE)
    // Five workers show what they are, up to ten others have joined by then, and each fails ten jobs before it leaves.
    return [...atMost(150, failed, 'jobs failed'), ...atMost(20, cluster.queue.failed - failed, 'more jobs failed')]
  },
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
  async play(cluster) {
    submit(cluster, 20)
    for (let restart = 0; restart < 5; restart += 1) {
      await cluster.run((10 + cluster.random.integer(60)) * SECOND)
      cluster.restartHead()
    }
  },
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

/** Those that take up to two hours of virtual time. */
export const SCENARIOS = {
  burst,
  headRestarts,
  lateCloud,
  lostAnswers,
  agentsDie,
  badWay,
  partition,
  longPartition,
  frozen,
  blindAgent,
  lostProxy,
  blackHole,
  move,
  wishes,
  lostTogether,
  crowdedOut,
  lossyHead,
  storm,
  ...CLOUD_SCENARIOS,
} as const
