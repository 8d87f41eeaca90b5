import { atMost, HOUR, MINUTE, made, SECOND, scenario, submit } from './scenario.ts'

const dayApart = scenario({
  name: 'a cloud is cut off for 26 hours, one way or both: its jobs go on, and a minute after the heal there is one cluster',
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

const lossyHour = scenario({
  name: 'a quarter of all that is sent is lost for more than an hour: no machine is ended or replaced',
  travel: { lost: 0.25, repeated: 0, late: 0 },
  async play(cluster) {
    submit(cluster, 12, 90)
  },
  judge: (cluster) => [...atMost(12, made(cluster), 'workers made'), ...atMost(0, cluster.queue.lost, 'jobs lost')],
})

/** What long faults do to the mesh. Its model has nothing that wears out with time, so they run with the real core only. */
export const LONG_SCENARIOS = { dayApart, lossyHour } as const
