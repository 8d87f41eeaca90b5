import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { CloudError, type CloudErrorCode } from '@muster/clouds/cloud/cloud-error.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { memoryCloud } from '../../simulator/memory-cloud.ts'
import { sampleDeployment } from '../../simulator/sample-deployment.ts'
import { openTemporaryJournal, startVirtualAgent, type VirtualAgent } from '../../simulator/virtual-agent.ts'
import { DEFAULT_LIMITS } from '../../src/lifecycle/limits.ts'
import type { SendToPeer } from '../../src/mesh/peer-agents.ts'
import { machines } from '../deployments/signed-deployment.ts'

const MAX = 6
const CLOUDS = ['site', 'aws'] as const
const DEFINITION: ClusterDefinition = {
  services: [{ name: 'pilot', kind: 'scalable', max: MAX, vacuum: true, fizzleSeconds: 60 }],
  clouds: CLOUDS.map((name) => ({ name, agents: [{ peer: name, addresses: [] }] })),
}
/** How long a pilot has work, before it powers off. */
const WORK_MS = 20 * MINUTE_MS
const STEP_MS = 10_000

/** Two agents with their real control loops, and pilots that always find work. */
function startCluster() {
  const clock = createVirtualClock()
  const world = { failure: undefined as CloudErrorCode | undefined, capacity: 0, isPartitioned: false }
  const history = { launches: [] as string[], killed: 0, peak: 0 }
  const agents = new Map<string, VirtualAgent>()
  const sendToPeer = (async (_cluster, { cloud }) => {
    const services = world.isPartitioned ? undefined : agents.get(cloud)?.vacuumUsage()
    return services && { type: 'vacuum', services }
  }) as SendToPeer

  const sites = CLOUDS.map((name) => {
    const { cloud: memory, instances } = memoryCloud()
    const launchedAt = new Map<string, number>()
    const cloud: Cloud = {
      ...memory,
      async create(...call) {
        if (name === 'site' && world.failure !== undefined && instances.size >= world.capacity)
          throw new CloudError(world.failure, 'the site has a problem')
        const id = await memory.create(...call)
        launchedAt.set(id, clock.now())
        history.launches.push(name)
        return id
      },
      async delete(...call) {
        if (instances.get(call[0])?.state === 'running') history.killed += 1
        await memory.delete(...call)
      },
    }
    const journal = openTemporaryJournal()
    const planned = CLOUDS.map((one) => ({ ...machines('pilot', 0), cloud: one }))
    const deployment = sampleDeployment({ definition: DEFINITION, cloud: name, machines: planned })
    const running = () => [...instances.values()].filter(({ state }) => state === 'running')
    const members = () =>
      [...(agents.get(name)?.reconciler.state().records.values() ?? [])]
        .filter((record) => running().some(({ tags }) => tags?.name === record.name))
        .map(({ name: peer, slot }) => ({ peer, slot, status: 'alive' as const }))
    const start = () =>
      agents.set(
        name,
        startVirtualAgent({ clock, journal, cloud, deployment, members, sendToPeer, limits: () => DEFAULT_LIMITS }),
      )
    start()
    onTestFinished(async () => {
      await agents.get(name)?.stop()
      journal.close()
    })
    return {
      count: () => running().length,
      async restart() {
        await agents.get(name)?.stop()
        start()
      },
      powerOffFinished() {
        for (const instance of running())
          if (clock.now() - (launchedAt.get(instance.id) ?? 0) >= WORK_MS)
            instances.set(instance.id, { ...instance, state: 'stopped' })
      },
    }
  })

  return {
    world,
    history,
    restartAgents: () => Promise.all(sites.map((site) => site.restart())),
    /** @returns the highest number of pilots that each cloud had in that time */
    async run(minutes: number) {
      let peaks = sites.map(() => 0)
      for (let elapsed = 0; elapsed < minutes * MINUTE_MS; elapsed += STEP_MS) {
        for (const site of sites) site.powerOffFinished()
        await clock.advance(STEP_MS)
        peaks = sites.map((site, index) => Math.max(peaks[index] ?? 0, site.count()))
        history.peak = Math.max(
          history.peak,
          sites.reduce((sum, site) => sum + site.count(), 0),
        )
      }
      return peaks
    },
  }
}

test.each<CloudErrorCode>(['unavailable', 'capacity', 'quota', 'auth'])(
  'pilots overflow while the first cloud fails with "%s", and start there again afterward',
  async (failure) => {
    const { world, history, run } = startCluster()
    expect(await run(15)).toEqual([MAX, 0])
    world.failure = failure
    await run(25)
    expect(await run(20)).toEqual([0, MAX])
    world.failure = undefined
    // The longest backoff has to expire.
    await run(45)
    history.launches.length = 0
    await run(25)
    expect(await run(20)).toEqual([MAX, 0])
    expect(new Set(history.launches)).toEqual(new Set(['site']))
    expect(history.killed).toBe(0)
    expect(history.peak).toBeLessThanOrEqual(MAX + 1)
  },
)

test('a first cloud that is full keeps what fits, and only the rest overflows', async () => {
  const { world, run } = startCluster()
  Object.assign(world, { failure: 'quota', capacity: 2 })
  expect(await run(18)).toEqual([2, MAX - 2])
})

test('pilots that have overflowed survive a restart of the agents, and keep their part of "max"', async () => {
  const { world, history, run, restartAgents } = startCluster()
  world.failure = 'unavailable'
  expect(await run(12)).toEqual([0, MAX])
  world.failure = undefined
  await restartAgents()
  await run(7)
  expect(history.killed).toBe(0)
  expect(history.peak).toBeLessThanOrEqual(MAX + 1)
})

test('nothing overflows on the old report of an agent that no longer responds', async () => {
  const { world, history, run } = startCluster()
  world.failure = 'unavailable'
  await run(12)
  Object.assign(world, { failure: undefined, isPartitioned: true })
  await run(25)
  expect([await run(10), history.killed]).toEqual([[MAX, 0], 0])
})
