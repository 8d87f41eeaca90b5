import { CLOUD_SCENARIOS } from './cloud-scenarios.ts'
import {
  atMost,
  FARM_WITH_PROXIES,
  HONEST,
  LYING,
  MINUTE,
  made,
  neverBooted,
  SECOND,
  scenario,
  submit,
} from './scenario.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'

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

/** Submits jobs for twenty workers, and starts the head again five times while they boot. */
export async function restartWhileBooting(cluster: SimulatedCluster): Promise<undefined> {
  submit(cluster, 20)
  for (let restart = 0; restart < 5; restart += 1) {
    await cluster.run((10 + cluster.random.integer(60)) * SECOND)
    cluster.restartHead()
  }
}

const headRestarts = scenario({
  name: 'the head starts again while machines boot: nothing is asked for twice',
  play: restartWhileBooting,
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

const lossyHour = scenario({
  name: 'a quarter of all that is sent is lost for more than an hour: no machine is ended or replaced',
  travel: { lost: 0.25, repeated: 0, late: 0 },
  async play(cluster) {
    submit(cluster, 12, 80)
  },
  judge: (cluster) => [...atMost(12, made(cluster), 'workers made'), ...atMost(0, cluster.queue.lost, 'jobs lost')],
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
    submit(cluster, 60)
    await cluster.run(15 * MINUTE)
    const { failed } = cluster.queue
    await cluster.run(30 * MINUTE)
    // Five workers show what they are, up to ten others have joined by then, and each fails ten jobs before it leaves.
    return [...atMost(150, failed, 'jobs failed'), ...atMost(20, cluster.queue.failed - failed, 'more jobs failed')]
  },
})

/** The fifteen faults that the design was made for; `rivalAgents` is part of the last one. */
export const SCENARIOS = {
  burst,
  headRestarts,
  lostAnswers,
  agentsDie,
  badWay,
  partition,
  longPartition,
  lossyHour,
  frozen,
  blindAgent,
  lostProxy,
  blackHole,
  ...CLOUD_SCENARIOS,
} as const
