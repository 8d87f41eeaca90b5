import type { World } from '@muster/cloud-agent/simulator/world.ts'
import { maxSurge } from '@muster/clusters/definition/surge.ts'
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
  TWO_CLOUDS,
} from './scenario.ts'
import type { Site } from './site.ts'

/** The other clouds open in this order when the first is full, and close soon after their last worker is gone. */
const OVERFLOW_CLOUDS: ClusterDefinition = {
  ...CLUSTER_WITH_PROXIES,
  clouds: [{ name: 'cern' }, ...['torino', 'zagreb'].map((name) => ({ name, closeAfterSeconds: 60 }))],
}

const SPOT_WORKERS = 20

const NOTICE_MS = 2 * MINUTE

/** No omissions: each one keeps a machine for another minute, so no deadline would be met for every seed. */
const LATE_LISTS = { ...FAULTY, omissions: 0, duplicates: 0.5 }

/** All machines that the cloud has ever created, oldest first. */
const machinesOf = ({ world }: Site) => [...world.cloud.machines.values()]

const fullCloud = scenario({
  name: 'a cloud is full: the next one gets a proxy, then workers, and closes again; the full one is rarely retried',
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
      // The real agent acts immediately, but the simulated one waits a step after the proxy joins and after the head's
      // request.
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
  name: "the next cloud's proxy never becomes ready: no workers launch there, and the third cloud takes over",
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

/** Ways in which a cloud fails. Each returns a function that repairs it. */
const OUTAGES: readonly ((site: Site) => () => void)[] = [
  ({ world: { cloud } }) => {
    cloud.quota = 1
    return () => Object.assign(cloud, { quota: Infinity })
  },
  ({ world: { cloud } }) => {
    cloud.isImageBroken = true
    return () => Object.assign(cloud, { isImageBroken: false })
  },
  (site) => {
    site.workerFault = 'reported'
    return () => Object.assign(site, { workerFault: undefined })
  },
]

const outages = OUTAGES.map((fail) =>
  scenario({
    name: 'the first cloud fails for a while: jobs overflow meanwhile, and afterward new workers start there again',
    definition: { ...TWO_CLOUDS, clouds: [{ name: 'cern' }, { name: 'aws' }] },
    async play(cluster) {
      const [cern, aws] = [cluster.site('cern'), cluster.site('aws')]
      /** @returns how many machines the second cloud has launched for some jobs */
      const runJobs = async () => {
        const before = machinesOf(aws).length
        submit(cluster, 4)
        await runUntil(cluster, 90 * MINUTE, () => cluster.queue.waiting + cluster.queue.running === 0)
        const isDone = cluster.queue.waiting === 0
        await runUntil(cluster, 30 * MINUTE, () => [cern, aws].every((site) => workersOf(site).length === 0))
        return isDone ? machinesOf(aws).length - before : Number.NaN
      }
      const before = await runJobs()
      const repair = fail(cern)
      const meanwhile = await runJobs()
      repair()
      await cluster.run(30 * MINUTE)
      return [
        ...atMost(0, before, 'workers in the second cloud before the outage'),
        ...(meanwhile > 0 ? [] : ['the jobs do not overflow']),
        ...atMost(0, await runJobs(), 'workers in the second cloud after the outage'),
      ]
    },
  }),
)

const firstCloudRecovers: Scenario = {
  name: outages[0]?.name ?? '',
  run: async (seed, variant) => (await outages[seed % outages.length]?.run(seed, variant)) ?? [],
}

const lostProxy = scenario({
  name: "a cloud's proxy is lost: it is replaced before any more workers launch, and existing workers stay",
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
  name: 'clouds lose responses, refuse requests, and omit machines for minutes: nothing is created twice',
  faults: FAULTY,
  async play(cluster) {
    submit(cluster, 20)
  },
  judge: (cluster) => atMost(22, made(cluster), 'workers made'),
})

const duplicates = scenario({
  name: 'clouds create two machines for one request: the duplicate is deleted within 90 s of being listed',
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

/** Names of the records for which the cloud currently lists two machines. */
function listedTwice({ cloud, now }: World): readonly string[] {
  const names = cloud.existingMachines(now).flatMap(({ tags, listedFrom }) => (listedFrom <= now ? tags.name : []))
  return names.filter((name, at) => names.indexOf(name) < at)
}

const orphans = scenario({
  name: 'agents crash while clouds create duplicates: machines without a record are deleted within 120 s of being listed',
  faults: LATE_LISTS,
  unownedMs: 120 * SECOND,
  async play(cluster) {
    cluster.agentDeaths = 0.2
    submit(cluster, 12)
    await cluster.run(25 * MINUTE)
  },
})

/** @param fallback - whether on-demand machines replace evicted ones; otherwise the head chooses another cloud */
const spotWave = (fallback: boolean) =>
  scenario({
    name: 'a cloud evicts most of its workers, one without notice: replacements use the surge immediately, and only that one loses jobs',
    definition: clusterWith({ max: SPOT_WORKERS, spot: { share: 1, fallback } }),
    // A worker whose notice is withdrawn briefly runs alongside its replacement.
    surge: 1,
    async play(cluster) {
      const { sites, queue, random } = cluster
      // Jobs are shorter than the notice period, so a notified worker loses none.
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
      // The agent receives the notices in the first step.
      for (let step = 0; step < 3; step += 1) {
        await cluster.run(5 * SECOND)
        for (const name of names()) if (!before.has(name)) after.add(name)
      }
      world.evictions.withdraw(kept)
      await cluster.run(3 * MINUTE)
      world.cloud.hasSpotCapacity = true
      return atMost(0, maxSurge(SPOT_WORKERS) - after.size, 'workers are not replaced within ten seconds')
    },
    judge: (cluster) => atMost(SLOTS, cluster.queue.lost, 'jobs lost'),
  })

const [withFallback, withoutFallback] = [spotWave(true), spotWave(false)]

/** Alternates by pairs of seeds, because even and odd seeds already differ in their clouds. */
const evictions: Scenario = {
  name: withFallback.name,
  run: (seed, variant) => (seed % 4 < 2 ? withFallback : withoutFallback).run(seed, variant),
}

/** Clouds that are full or broken, lose responses, create duplicates or evict machines. */
export const CLOUD_SCENARIOS = {
  fullCloud,
  brokenProxy,
  firstCloudRecovers,
  lostProxy,
  lostResponses,
  duplicates,
  orphans,
  evictions,
} as const
