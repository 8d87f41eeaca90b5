import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { atMost, clusterWith, FAULTY, HOUR, MINUTE, made, SECOND, scenario, submit, TWO_CLOUDS } from './scenario.ts'

/** The default cluster on three clouds, with fewer workers than the jobs could use. */
const SMALL_CLUSTER: ClusterDefinition = {
  ...clusterWith({ max: 40 }),
  clouds: [...TWO_CLOUDS.clouds, { name: 'geneva' }],
}

const badWay = scenario({
  name: 'scale requests are lost, repeated, and delayed by minutes: stale ones change nothing',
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
  name: 'a half-filled cloud is partitioned for ten minutes: its workers keep running, and few others launch',
  async play(cluster) {
    submit(cluster, 50, 16)
    await cluster.run((1 + cluster.random.integer(3)) * MINUTE)
    const ways = [
      ['cern', 'torino'],
      ['torino', 'cern'],
    ] as const
    // The partition may be one-way.
    const cut = ways.filter(() => cluster.random.fraction() < 0.7)
    for (const [from, to] of cut.length === 0 ? ways : cut) cluster.network.cut(from, to)
    await cluster.run(10 * MINUTE)
  },
  judge: (cluster) => atMost(62, made(cluster), 'workers made'),
})

const longPartition = scenario({
  name: 'a cloud is partitioned for a long time: it launches nothing on stale targets, and the cluster reunites afterward',
  async play(cluster) {
    submit(cluster, 30, 20)
    await cluster.run(8 * MINUTE)
    cluster.network.cut('cern', 'torino')
    cluster.network.cut('torino', 'cern')
    await cluster.run(5 * MINUTE)
    const { world } = cluster.site('torino')
    const before = world.cloud.machines.size
    for (const record of world.members('worker').slice(0, 3)) world.evictions.announce(record, world.now, false)
    await cluster.run(12 * MINUTE)
    submit(cluster, 10)
    await cluster.run(12 * MINUTE)
    return atMost(before, world.cloud.machines.size, 'machines made where nobody knows whether they are needed')
  },
})

const heal = scenario({
  name: 'a half-filled cloud is partitioned for ten minutes: a minute after healing, the head reaches its workers and its agent',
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
      ...((torino.lastHeadRequestAt() ?? 0) > healedAt ? [] : ['the agent has no new word of the head']),
    ]
  },
  judge: (cluster) => [...atMost(15, made(cluster), 'workers made'), ...atMost(0, cluster.queue.lost, 'jobs lost')],
})

const lossyHour = scenario({
  name: 'a quarter of all messages are lost for over an hour: no machine is deleted or replaced',
  travel: { lost: 0.25, repeated: 0, late: 0 },
  async play(cluster) {
    submit(cluster, 12, 80)
  },
  judge: (cluster) => [...atMost(12, made(cluster), 'workers made'), ...atMost(0, cluster.queue.lost, 'jobs lost')],
})

const frozen = scenario({
  name: 'a sixth of the workers repeatedly freeze for seconds: none is replaced',
  async play(cluster) {
    submit(cluster, 30, 32)
    await cluster.run(8 * MINUTE)
    const workers = cluster.sites.flatMap((site) => site.world.members('worker').map((record) => ({ site, record })))
    const chosen = workers.filter((_, index) => index % 6 === 0)
    for (let minute = 0; minute < 15; minute += 1) {
      for (const { site, record } of chosen) site.world.partition(16 * SECOND, record)
      await cluster.run(MINUTE)
    }
  },
  judge: (cluster) => atMost(30, made(cluster), 'workers made'),
})

const storm = scenario({
  name: 'all faults at once: the number of workers never exceeds max',
  definition: SMALL_CLUSTER,
  faults: FAULTY,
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

/** It takes half as long as all other scenarios combined. */
export const dayApart = scenario({
  name: 'a cloud is partitioned for 26 hours, one way or both: its jobs keep running, and the cluster reunites a minute after healing',
  async play(cluster) {
    const { network, random, mesh, sites } = cluster
    submit(cluster, 4, 40 * 60)
    await cluster.run(10 * MINUTE)
    const { cloud } = cluster.site('torino').world
    const before = cloud.changes
    const way = random.integer(3)
    if (way !== 0) network.cut('cern', 'torino')
    if (way !== 1) network.cut('torino', 'cern')
    await cluster.run(26 * HOUR)
    network.heal()
    await cluster.run(60 * SECOND)
    const alive = new Set(mesh.viewOfHead().flatMap(({ peer, status }) => (status === 'alive' ? peer : [])))
    const missed = sites
      .flatMap((site) => site.members())
      .filter(({ role, peer }) => role === 'worker' && !alive.has(peer))
    const changes = cloud.changes - before
    cluster.queue.cancel()
    return [
      ...atMost(0, changes, 'machines made or ended behind the cut'),
      ...atMost(0, missed.length, 'workers are not heard by the head'),
    ]
  },
  judge: (cluster) => atMost(0, cluster.queue.lost, 'jobs lost'),
})

/** Lost and late messages, partitions, and all faults at once. */
export const NETWORK_SCENARIOS = { badWay, partition, longPartition, heal, lossyHour, frozen, storm } as const
