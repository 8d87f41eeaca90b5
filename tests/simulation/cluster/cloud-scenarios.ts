import type { World } from '@muster/cloud-agent/simulator/world.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { workersOf } from './invariants.ts'
import {
  atMost,
  CLUSTER_WITH_PROXIES,
  clusterWith,
  FAULTY,
  MINUTE,
  made,
  runUntil,
  type Scenario,
  SECOND,
  SLOTS,
  scenario,
  submit,
} from './scenario.ts'
import type { Site } from './site.ts'

/** The others are opened when the first is full, in this order, and closed soon after their last worker. */
const OVERFLOW_CLOUDS: ClusterDefinition = {
  ...CLUSTER_WITH_PROXIES,
  clouds: [
    { name: 'cern', weight: 3 },
    ...['torino', 'zagreb'].map((name, at) => ({ name, weight: 2 - at, closeAfterSeconds: 60 })),
  ],
}

const SPOT_WORKERS = 20

const NOTICE_MS = 2 * MINUTE

/** A machine that a list leaves out stays for a minute more, and no time would hold for all seeds. */
const LATE_LISTS = { ...FAULTY, omissions: 0, duplicates: 0.5 }

/** All that its cloud has ever made, oldest first. */
const machinesOf = ({ world }: Site) => [...world.cloud.machines.values()]

const fullCloud = scenario({
  name: 'a cloud is full: the next one gets its proxy, then workers, and is left again; the full one is not asked in vain',
  definition: OVERFLOW_CLOUDS,
  async play(cluster) {
    const [cern, torino] = [cluster.site('cern'), cluster.site('torino')]
    cern.world.cloud.quota = 5
    submit(cluster, 10, 12)
    await cluster.run(12 * MINUTE)
    const [proxy, worker] = machinesOf(torino)
    const [refusedAt = 0, ...later] = cern.world.cloud.quotaRejectionTimes
    const canaries = later.filter((at) => at > refusedAt + 30 * SECOND)
    await runUntil(cluster, 40 * MINUTE, () => torino.world.state.records.size === 0)
    return [
      ...atMost(150, ((proxy?.createdAt ?? Infinity) - refusedAt) / SECOND, 'seconds until the next cloud is asked'),
      // The real agent acts at once, the simulated one in its next step: when the proxy joins, and when the head has spoken.
      ...atMost(
        30 + 10,
        ((worker?.createdAt ?? Infinity) - (proxy?.bootsAt ?? 0)) / SECOND,
        'seconds until its first worker',
      ),
      ...((worker?.createdAt ?? 0) >= (proxy?.bootsAt ?? 0) ? [] : ['a worker is made before its proxy works']),
      ...atMost(2, canaries.length, 'more requests to the full cloud'),
      ...atMost(0, torino.world.state.records.size, 'machines stay in the second cloud'),
      ...atMost(0, machinesOf(cluster.site('zagreb')).length, 'machines made in the third cloud'),
    ]
  },
})

const brokenProxy = scenario({
  name: 'the proxy of the next cloud never works: no worker is made there, and the third cloud does the work',
  definition: OVERFLOW_CLOUDS,
  async play(cluster) {
    const [torino, zagreb] = [cluster.site('torino'), cluster.site('zagreb')]
    cluster.site('cern').world.cloud.quota = 3
    torino.world.cloud.isImageBroken = true
    submit(cluster, 5, 12)
    await runUntil(cluster, 30 * MINUTE, () => workersOf(zagreb).length > 0)
    const hasWorkers = workersOf(zagreb).length > 0
    await runUntil(cluster, 60 * MINUTE, () => torino.world.specs.every(({ count }) => count === 0))
    return [
      ...(hasWorkers ? [] : ['the third cloud gets no worker']),
      ...(torino.world.specs.some(({ count }) => count > 0) ? ['the broken cloud is not closed'] : []),
    ]
  },
  judge(cluster) {
    const torino = cluster.site('torino')
    const workers = [...torino.world.state.generations.keys()].filter((key) => key.includes('/worker/'))
    return [
      ...atMost(0, workers.length, 'workers wanted in the broken cloud'),
      ...atMost(2, machinesOf(torino).length, 'machines made in the broken cloud'),
    ]
  },
})

const lostProxy = scenario({
  name: 'the proxy of a cloud is lost: another one comes before any further worker, and workers stay',
  definition: CLUSTER_WITH_PROXIES,
  async play(cluster) {
    submit(cluster, 10, 32)
    await cluster.run(8 * MINUTE)
    const { world } = cluster.site('cern')
    const before = world.members('worker')
    for (const record of world.members('squid')) world.evictions.announce(record, world.now, false)
    submit(cluster, 10)
    await cluster.run(15 * MINUTE)
    const lost = before.filter((record) => !world.members('worker').includes(record))
    return [
      ...atMost(0, lost.length, 'workers ended'),
      ...(world.joinedCount('squid') === 1 ? [] : ['there is no other proxy']),
      ...(made(cluster) > before.length + 1 ? [] : ['no more workers come']),
    ]
  },
})

const lostResponses = scenario({
  name: 'clouds lose answers, refuse, and hide machines for minutes: nothing is made twice',
  faults: FAULTY,
  async play(cluster) {
    submit(cluster, 20)
  },
  judge: (cluster) => atMost(22, made(cluster), 'workers made'),
})

const duplicates = scenario({
  name: 'clouds make two machines of one request: one is gone within 90 s after they list both',
  faults: LATE_LISTS,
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
  const names = cloud.existingMachines(now).flatMap(({ tags, listedFrom }) => (listedFrom <= now ? tags.name : []))
  return names.filter((name, at) => names.indexOf(name) < at)
}

const orphans = scenario({
  name: 'agents are killed while clouds make machines twice: what has no place is gone within 120 s after they list it',
  faults: LATE_LISTS,
  unownedMs: 120 * SECOND,
  async play(cluster) {
    cluster.agentDeaths = 0.2
    submit(cluster, 12)
    await cluster.run(25 * MINUTE)
  },
})

/** @param fallback - whether ordinary machines replace them; else the head chooses another cloud */
const spotWave = (fallback: boolean) =>
  scenario({
    name: 'a cloud takes most of its workers back, one without notice: others are asked for at once, and only its jobs are lost',
    definition: clusterWith({ max: SPOT_WORKERS, spot: { share: 1, fallback } }),
    // A worker whose notice is withdrawn works on beside its replacement for a moment.
    surge: 1,
    async play(cluster) {
      const { sites, queue, random } = cluster
      // Shorter than a notice: who is told in time loses nothing.
      submit(cluster, 8 * SPOT_WORKERS, 1)
      await runUntil(cluster, 10 * MINUTE, () => queue.used.size >= SPOT_WORKERS)
      const { world } = cluster.site('torino')
      const [silent = '', kept = '', ...others] = world.members('worker')
      const reported = [kept, ...others.slice(0, 6)]
      const names = () => sites.flatMap((site) => workersOf(site).map(({ name }) => name))
      const [before, after] = [new Set(names()), new Set<string>()]
      world.cloud.hasSpotCapacity = random.fraction() < 0.5
      world.evictions.announce(silent, world.now, false)
      for (const record of reported) world.evictions.announce(record, world.now + NOTICE_MS, true)
      // The agent hears of it in the first step.
      for (let step = 0; step < 3; step += 1) {
        await cluster.run(5 * SECOND)
        for (const name of names()) if (!before.has(name)) after.add(name)
      }
      world.evictions.withdraw(kept)
      await cluster.run(3 * MINUTE)
      world.cloud.hasSpotCapacity = true
      return atMost(0, reported.length - after.size, 'workers are not replaced within ten seconds')
    },
    judge: (cluster) => atMost(SLOTS, cluster.queue.lost, 'jobs lost'),
  })

const [withFallback, withoutFallback] = [spotWave(true), spotWave(false)]

/** Seeds take turns in pairs: even and odd ones differ in their clouds already. */
const evictions: Scenario = {
  name: withFallback.name,
  run: (seed, variant) => (seed % 4 < 2 ? withFallback : withoutFallback).run(seed, variant),
}

/** Clouds that are full or broken, lose responses, create duplicates or evict machines. */
export const CLOUD_SCENARIOS = {
  fullCloud,
  brokenProxy,
  lostProxy,
  lostResponses,
  duplicates,
  orphans,
  evictions,
} as const
