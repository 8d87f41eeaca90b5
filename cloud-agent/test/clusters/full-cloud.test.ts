import { createFullCloud } from '@muster/cloud-agent/clusters/full-cloud.ts'
import { createHandovers } from '@muster/cloud-agent/clusters/handovers.ts'
import { whyHeld } from '@muster/cloud-agent/clusters/hold.ts'
import { roomFor } from '@muster/cloud-agent/clusters/homeless.ts'
import { firstGeneration, machinesHere } from '@muster/cloud-agent/deployments/cluster-wish.ts'
import { type Deployments, openDeployments } from '@muster/cloud-agent/deployments/deployments.ts'
import type { AskColleague } from '@muster/cloud-agent/owner/colleagues.ts'
import { whetherLeft } from '@muster/cloud-agent/owner/whether-left.ts'
import { EMPTY_LEDGER } from '@muster/cloud-agent/places/ledger.ts'
import { DEFAULT_LIMITS } from '@muster/cloud-agent/places/limits.ts'
import type { Place } from '@muster/cloud-agent/places/place.ts'
import { machinesNow } from '@muster/clusters/failover/hand-overs.ts'
import { withFormerClouds } from '@muster/clusters/failover/one-machine.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { signDefinition } from '@muster/mesh/trust/definition.ts'
import { signDeployment } from '@muster/mesh/trust/deployment.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines, DeploymentOrder } from '@muster/protocol/wire/deployments.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { SAMPLE_CLUSTER as CLUSTER, SAMPLE_SIZE, samplePlace } from '../places/sample-place.ts'
import { createMemoryFacts } from '../scaling/memory-facts.ts'

const CLOUDS = ['a', 'b', 'c']
const identityOf = (number: number) => createIdentity(new Uint8Array(32).fill(number))
const coordinator = identityOf(9)
const definition: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton' },
    { name: 'worker', kind: 'scalable' },
  ],
  clouds: CLOUDS.map((name, index) => ({ name, agents: [{ peer: identityOf(index).peer, addresses: [] }] })),
}
const document = JSON.stringify({ apiVersion: 'muster/v1', kind: 'Cluster', metadata: { name: 'farm' }, ...definition })

/** Three clouds with their real agents, as far as they decide where the head is. Each may close, or be full of a worker. */
async function createWorld() {
  const clock = createVirtualClock()
  const [silent, closed, crowded] = [new Set<string>(), new Set<string>(), new Set<string>()]
  const events: string[] = []
  /** Deployments on their way to an agent. */
  const coming = new Set<Promise<unknown>>()
  const generations: number[] = []

  const createAgent = async (cloud: string, index: number) => {
    const identity = identityOf(index)
    const [journal, changed] = [createMemoryFacts(), createBell()]
    const recipient = { coordinator: coordinator.peer, self: identity.peer, sealingSecret: new Secret('') }
    const users = { refusalOf: () => undefined }
    const open = () => openDeployments({ journal, recipient, users, log: silentLog, onChange: changed.ring })
    let place: Place | undefined
    let last = 0
    let running: Awaited<ReturnType<typeof run>>
    const deployment = () => running.deployments.all().get(CLUSTER)
    const ledger = () => ({
      ...{ ...EMPTY_LEDGER, former: new Map(), generations: new Map([[`${CLUSTER}/head/0`, last]]) },
      places: new Map(
        [place, crowded.has(cloud) ? WORKER : undefined].flatMap((one) => (one === undefined ? [] : [[one.name, one]])),
      ),
    })
    const held = () => {
      const found = deployment()
      return found && whyHeld(found, 'head', undefined, { ...running, budgets: { refusalOf: () => undefined } })
    }
    const limits = () => ({ ...DEFAULT_LIMITS, machines: closed.has(cloud) ? 0 : 1, holdOf: held })
    const run = async () => {
      const stop = new AbortController()
      const deployments: Deployments = await open()
      const told = { add: ({ text }: { readonly text: string }) => void events.push(`${cloud}: ${text}`) }
      const shared = { clock, changed, ask, journal, deployments, events: told }
      const handovers = createHandovers(shared)
      const fullCloud = createFullCloud({ ...shared, identity, keeper: { ledger }, limits })
      for (const service of [handovers.service, fullCloud]) {
        void service.run({ signal: stop.signal, ready: () => undefined })
      }
      return { deployments, handovers, stop: () => stop.abort() }
    }
    running = await run()
    return {
      deployment,
      ledger,
      accept: (order: DeploymentOrder) => running.deployments.accept(order, 'agent'),
      handOver: (...given: Parameters<Deployments['handOver']>) => running.deployments.handOver(...given),
      hasHead: () => place?.phase === 'joined',
      roomFor(service: string) {
        const found = deployment()
        const facts = { ledger: ledger(), limits: limits(), now: clock.now() }
        return found && roomFor(found, service, facts, { room: ROOM, flavors: [SAMPLE_SIZE] })
      },
      /** What its keeper would do now. */
      act() {
        const found = deployment()
        if (found === undefined || (machinesHere(found, 'head')?.count ?? 0) === 0) place = undefined
        else if (place === undefined) {
          last = Math.max(last, firstGeneration(found, 'head')) + 1
          place = samplePlace({ slot: { service: 'head', cloud, generation: last } })
          changed.ring()
        } else if (place.phase === 'wanted' && held() === undefined && !closed.has(cloud) && !crowded.has(cloud)) {
          place = { ...place, phase: 'joined' }
          generations.push(last)
        }
      },
      /** Its cloud says that the machine is gone. */
      lose() {
        place = undefined
        changed.ring()
      },
      async restart() {
        running.stop()
        running = await run()
      },
      stop: () => running.stop(),
    }
  }

  const ask: AskColleague = async (_cluster, { cloud }, question) => {
    const agent = agents.get(cloud)
    const deployment = agent?.deployment()
    if (agent === undefined || silent.has(cloud)) return undefined
    if (question.type === 'deployment') {
      const taken = agent.accept(question.order)
      coming.add(taken)
      await taken
    }
    if (deployment === undefined) return undefined
    const answer = () => {
      if (question.type === 'left') return whetherLeft(deployment, question, agent.ledger())
      if (question.type === 'room') {
        const room = agent.roomFor(question.service)
        const isFollowed = deployment.revision >= question.revision
        return { isFollowed, hasRoom: room === 'free', canMakeRoom: room === 'after-workers' }
      }
      return question.type === 'hand-over' ? { isFollowed: agent.handOver(CLUSTER, question.handOver) } : undefined
    }
    return answer() as never
  }
  const agents = new Map<string, Awaited<ReturnType<typeof createAgent>>>()
  for (const [index, cloud] of CLOUDS.entries()) agents.set(cloud, await createAgent(cloud, index))

  let newest: { readonly revision: number; readonly machines: readonly DeployedMachines[]; order?: DeploymentOrder }
  newest = { revision: 0, machines: [] }
  const publish = async (machines: readonly DeployedMachines[]) => {
    const revision = newest.revision + 1
    const shared = { cluster: CLUSTER, issuedAt: 0 }
    const services = [{ name: 'head', kind: 'singleton', ownsDemand: false }] as const
    const clouds = definition.clouds.map(({ name, agents: own = [] }) => ({ name, agents: own }))
    const named = { ...shared, name: 'farm', version: 1, clouds, services, document: digestText(document) }
    const { token } = await signDefinition(named, coordinator)
    const content = { ...shared, owner: 'acc_1', login: 'alice', revision, definition: 1, isEnding: false }
    const order = await signDeployment({ ...content, machines: [...machines] }, coordinator)
    newest = { revision, machines, order: { cluster: CLUSTER, revision, order, definition: token, document } }
  }
  const machinesFor = (cloud: string) =>
    CLOUDS.map((name) => ({ service: 'head', cloud: name, count: name === cloud ? 1 : 0, flavor: 'small', image: 'i' }))
  const world = {
    ...{ clock, silent, closed, crowded, events, agents, generations },
    heads: () => CLOUDS.filter((cloud) => agents.get(cloud)?.hasHead()),
    deploy: (cloud: string) => publish(withFormerClouds({ ...newest, definition }, machinesFor(cloud))),
    hear: (cloud: string) => newest.order && agents.get(cloud)?.accept(newest.order),
    /** An agent tells the coordinator what was handed over. */
    async report(cloud: string) {
      const known = agents.get(cloud)?.deployment()?.handOvers ?? []
      const machines = machinesNow({ ...newest, definition }, known)
      if (machines !== newest.machines) await publish(machines)
    },
    async later(ms = 15_000) {
      for (let left = ms; left > 0; left -= 5_000) {
        for (const agent of agents.values()) agent.act()
        await clock.advance(Math.min(left, 5_000))
        await Promise.all(coming)
        coming.clear()
        await clock.advance(0)
      }
      for (const agent of agents.values()) agent.act()
    },
    stop() {
      for (const agent of agents.values()) agent.stop()
    },
  }
  await world.deploy('a')
  for (const cloud of CLOUDS) await world.hear(cloud)
  await world.later()
  return world
}

const ROOM = { instances: undefined, cpus: undefined, memoryMiB: undefined }

const WORKER = samplePlace({ phase: 'joined' })

type World = Awaited<ReturnType<typeof createWorld>>

test('a head that is lost in a full cloud comes back in another one, and the next deployment knows it', async () => {
  const world = await createWorld()
  expect(world.heads()).toEqual(['a'])
  world.closed.add('a').add('b')
  world.agents.get('a')?.lose()
  await world.later(25_000)
  expect(world.heads()).toEqual([])
  await world.later(25_000)
  expect(world.heads()).toEqual(['c'])
  expect(world.events).toEqual([expect.stringMatching(/^a: head goes to c, as it does not start here: the owner of/)])
  // Whoever has seen nothing of it deploys again.
  await world.deploy('a')
  world.closed.clear()
  for (const cloud of CLOUDS) await world.hear(cloud)
  await world.later(60_000)
  expect(world.heads()).toEqual(['c'])
  await world.report('b')
  for (const cloud of CLOUDS) await world.hear(cloud)
  expect(world.agents.get('b')?.deployment()?.handOvers).toEqual([])
  await world.deploy('b')
  for (const cloud of CLOUDS) await world.hear(cloud)
  await world.later(60_000)
  expect(world.heads()).toEqual(['b'])
  world.stop()
})

test('a deployment by somebody who does not know where the head is waits until it has left from there', async () => {
  const world = await createWorld()
  world.silent.add('b')
  world.closed.add('a')
  world.agents.get('a')?.lose()
  await world.later(60_000)
  expect(world.heads()).toEqual(['c'])
  await world.deploy('b')
  world.silent.clear()
  world.silent.add('c')
  for (const cloud of ['a', 'b']) await world.hear(cloud)
  await world.later(5_000)
  expect(world.heads()).toEqual(['c'])
  await world.later(120_000)
  expect(world.heads()).toEqual(['c'])
  world.silent.clear()
  await world.later(30_000)
  expect(world.heads()).toEqual(['b'])
  world.stop()
})

test('a head goes where a worker has to leave for it only if there is no room anywhere', async () => {
  const world = await createWorld()
  const loseHead = async () => {
    const [cloud = ''] = world.heads()
    world.agents.get(cloud)?.lose()
    await world.later(60_000)
    return world.events.splice(0).map((text) => text.split(',')[0])
  }
  world.closed.add('a')
  world.crowded.add('b')
  expect(await loseHead()).toEqual(['a: head goes to c'])
  world.closed.add('c')
  expect(await loseHead()).toEqual(['c: head goes to b'])
  expect(world.heads()).toEqual([])
  world.crowded.clear()
  await world.later()
  expect(world.heads()).toEqual(['b'])
  // In its own cloud a worker would leave, too.
  world.crowded.add('b').add('c')
  world.closed.delete('c')
  expect(await loseHead()).toEqual([])
  world.stop()
})

/** What may happen, in any order. */
const STEPS: readonly ((world: World, cloud: string) => unknown)[] = [
  (world, cloud) => world.agents.get(cloud)?.lose(),
  (world, cloud) => {
    world.closed.add(cloud)
    world.agents.get(cloud)?.lose()
  },
  async (world) => {
    const [cloud = ''] = world.heads()
    world.closed.add(cloud)
    world.agents.get(cloud)?.lose()
    await world.later(60_000)
  },
  (world, cloud) => world.closed.delete(cloud),
  (world, cloud) => world.silent.add(cloud),
  (world, cloud) => world.silent.delete(cloud),
  (world, cloud) => world.deploy(cloud),
  (world, cloud) => world.hear(cloud),
  (world, cloud) => world.report(cloud),
  (world, cloud) => world.agents.get(cloud)?.restart(),
  (world) => world.later(),
  (world) => world.later(60_000),
]

test('whatever is lost, closed, silent or deployed anew: never two heads, and one in the end', async () => {
  const step = fc.tuple(fc.constantFrom(...STEPS), fc.constantFrom(...CLOUDS))
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 40 }), async (steps) => {
      const world = await createWorld()
      for (const [perform, cloud] of steps) {
        await perform(world, cloud)
        for (const agent of world.agents.values()) agent.act()
        expect(world.heads().length).toBeLessThan(2)
      }
      world.silent.clear()
      world.closed.clear()
      for (const cloud of CLOUDS) await world.hear(cloud)
      await world.later(120_000)
      expect(world.heads()).toHaveLength(1)
      // By its generation, members know the head that counts.
      expect(world.generations).toEqual([...new Set(world.generations)].toSorted((one, other) => one - other))
      world.stop()
    }),
    { numRuns: 25 },
  )
}, 120_000)
