import { atMost, HOUR, MINUTE, SECOND, scenario, submit } from './scenario.ts'

/** It takes half as long as all other scenarios together, and has a benchmark of its own. */
export const dayApart = scenario({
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
