import { sealBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { machinesAfterFailovers } from '@muster/clusters/failover/failovers.ts'
import { recordVacatedClouds } from '@muster/clusters/failover/singletons.ts'
import { signDeployment, signNextDefinition } from '@muster/clusters/revisions/sign-revision.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { keyringFingerprint, signKeyring } from '@muster/protocol/orders/keyring.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import type { DeploymentRequest } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Deployments, openDeployments } from '../../src/deployments/deployments.ts'
import { lastUsedGeneration, machinesHere } from '../../src/deployments/desired-state.ts'
import { departureStatus } from '../../src/failover/departure-status.ts'
import { createFailoverController } from '../../src/failover/failover-controller.ts'
import { createFailoverFence } from '../../src/failover/failover-fence.ts'
import { capacityFor } from '../../src/failover/singleton-capacity.ts'
import { EMPTY_STATE } from '../../src/lifecycle/agent-state.ts'
import type { InstanceRecord } from '../../src/lifecycle/instance-record.ts'
import { DEFAULT_LIMITS } from '../../src/lifecycle/limits.ts'
import type { SendToPeer } from '../../src/mesh/peer-agents.ts'
import { whySuspended } from '../../src/provisioning/suspension.ts'
import { BUNDLE, deploymentsDeps, drawParties, keyringOf } from '../deployments/signed-deployment.ts'
import { SAMPLE_CLUSTER as CLUSTER, SAMPLE_SIZE, sampleRecord } from '../lifecycle/sample-record.ts'
import { createMemoryEntries } from '../scaling/memory-entries.ts'

const CLOUDS = ['a', 'b', 'c']
const identityOf = (number: number) => createIdentity(new Uint8Array(32).fill(number))
const definition: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton' },
    { name: 'worker', kind: 'scalable' },
  ],
  clouds: CLOUDS.map((name, index) => ({ name, agents: [{ peer: identityOf(index).peer, addresses: [] }] })),
}
const parties = await drawParties()
const { signer } = parties.client
const keyring = keyringOf(1, [parties.client])
const { signed, document } = signNextDefinition(
  {
    cluster: CLUSTER,
    name: 'farm',
    version: 1,
    definition,
    coordinator: parties.coordinator.peer,
    keyring,
    keyrings: [signKeyring(keyring, signer)],
    now: 0,
  },
  signer,
)
const bundle = await sealBundle({ ...BUNDLE, cluster: CLUSTER, owner: keyringFingerprint(keyring) }, [parties.sealing])

/** Three clouds that run the real failover logic. Each can be closed or filled by a worker. */
async function createWorld() {
  const clock = createVirtualClock()
  const [silent, closed, crowded] = [new Set<string>(), new Set<string>(), new Set<string>()]
  const events: string[] = []
  /** Deployments in flight to an agent. */
  const coming = new Set<Promise<unknown>>()
  const generations: number[] = []

  const createAgent = async (cloud: string, index: number) => {
    const identity = identityOf(index)
    const [journal, changeNotifier] = [createMemoryEntries(), createNotifier()]
    const recipient = { ...parties.recipient, self: identity.peer }
    const open = () =>
      openDeployments({ ...deploymentsDeps(parties, journal), recipient, onChange: changeNotifier.notify })
    let record: InstanceRecord | undefined
    let last = 0
    let running: Awaited<ReturnType<typeof run>>
    const deployment = () => running.deployments.all().get(CLUSTER)
    const state = () => ({
      ...{ ...EMPTY_STATE, orphans: new Map(), generations: new Map([[`${CLUSTER}/head/0`, last]]) },
      records: new Map(
        [record, crowded.has(cloud) ? WORKER : undefined].flatMap((one) =>
          one === undefined ? [] : [[one.name, one]],
        ),
      ),
    })
    const verified = () => {
      const found = deployment()
      return (
        found && whySuspended(found, 'head', undefined, { ...running, budgets: { whyOverBudget: () => undefined } })
      )
    }
    const limits = () => ({ ...DEFAULT_LIMITS, machines: closed.has(cloud) ? 0 : 1, suspensionOf: verified })
    const run = async () => {
      const stop = new AbortController()
      const deployments: Deployments = await open()
      const reported = { add: ({ text }: { readonly text: string }) => void events.push(`${cloud}: ${text}`) }
      const shared = { clock, changeNotifier, sendToPeer, journal, deployments, events: reported }
      const failoverFence = createFailoverFence(shared)
      const fullCloud = createFailoverController({ ...shared, identity, reconciler: { state }, limits })
      for (const service of [failoverFence.service, fullCloud]) {
        void service.run({ signal: stop.signal, ready: () => undefined })
      }
      return { deployments, failoverFence, stop: () => stop.abort() }
    }
    running = await run()
    return {
      deployment,
      state,
      accept: (order: DeploymentRequest) => running.deployments.accept(order, 'agent'),
      failover: (...given: Parameters<Deployments['failover']>) => running.deployments.failover(...given),
      hasHead: () => record?.phase === 'joined',
      capacityFor(service: string) {
        const found = deployment()
        const inputs = { state: state(), limits: limits(), now: clock.now() }
        return found && capacityFor(found, service, inputs, { quota: QUOTA, flavors: [SAMPLE_SIZE] })
      },
      /** Does what the agent's reconciler would do now. */
      act() {
        const found = deployment()
        if (found === undefined || (machinesHere(found, 'head')?.count ?? 0) === 0) record = undefined
        else if (record === undefined) {
          last = Math.max(last, lastUsedGeneration(found, 'head')) + 1
          record = sampleRecord({ slot: { service: 'head', cloud, generation: last } })
          changeNotifier.notify()
        } else if (
          record.phase === 'pending' &&
          verified() === undefined &&
          !closed.has(cloud) &&
          !crowded.has(cloud)
        ) {
          record = { ...record, phase: 'joined' }
          generations.push(last)
        }
      },
      /** The cloud reports that the machine is gone. */
      lose() {
        record = undefined
        changeNotifier.notify()
      },
      async restart() {
        running.stop()
        running = await run()
      },
      stop: () => running.stop(),
    }
  }

  const sendToPeer: SendToPeer = async (_cluster, { cloud }, request) => {
    const agent = agents.get(cloud)
    const deployment = agent?.deployment()
    if (agent === undefined || silent.has(cloud)) return undefined
    if (request.type === 'deployment') {
      const taken = agent.accept(request.order)
      coming.add(taken)
      await taken
    }
    if (deployment === undefined) return undefined
    const response = () => {
      if (request.type === 'left') return departureStatus(deployment, request, agent.state())
      if (request.type === 'capacity') {
        const quota = agent.capacityFor(request.service)
        const isFollowed = deployment.revision >= request.revision
        return { isFollowed, hasCapacity: quota === 'free', canPreempt: quota === 'after-workers' }
      }
      return request.type === 'failover' ? { isFollowed: agent.failover(CLUSTER, request.failover) } : undefined
    }
    return response() as never
  }
  const agents = new Map<string, Awaited<ReturnType<typeof createAgent>>>()
  for (const [index, cloud] of CLOUDS.entries()) agents.set(cloud, await createAgent(cloud, index))

  let newest: { readonly revision: number; readonly machines: readonly DeployedMachines[]; order?: DeploymentRequest }
  newest = { revision: 0, machines: [] }
  const publish = async (machines: readonly DeployedMachines[]) => {
    const revision = newest.revision + 1
    const state = { isEnding: false, machines: [...machines], drained: [], isPaused: false, leaving: [] }
    const claims = { definition: signed, revision, state, agents: [], bundle, sealedTo: digestText(''), now: 0 }
    const texts = { deployment: signDeployment(claims, signer), definition: signed.token, document, bundle }
    newest = { revision, machines, order: { cluster: CLUSTER, revision, ...texts } }
  }
  const machinesFor = (cloud: string) =>
    CLOUDS.map((name) => ({ service: 'head', cloud: name, count: name === cloud ? 1 : 0, flavor: 'small', image: 'i' }))
  const world = {
    ...{ clock, silent, closed, crowded, events, agents, generations },
    heads: () => CLOUDS.filter((cloud) => agents.get(cloud)?.hasHead()),
    deploy: (cloud: string) => publish(recordVacatedClouds({ ...newest, definition }, machinesFor(cloud))),
    receive: (cloud: string) => newest.order && agents.get(cloud)?.accept(newest.order),
    /** An agent reports its failovers, and the owner signs a revision that includes them. */
    async report(cloud: string) {
      const known = agents.get(cloud)?.deployment()?.failovers ?? []
      const machines = machinesAfterFailovers({ ...newest, definition }, known)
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
  for (const cloud of CLOUDS) await world.receive(cloud)
  await world.later()
  return world
}

const QUOTA = { instances: undefined, cpus: undefined, memoryMiB: undefined }

const WORKER = sampleRecord({ phase: 'joined' })

type World = Awaited<ReturnType<typeof createWorld>>

test('a head lost in a full cloud fails over to another cloud, and the next deployment reflects that', async () => {
  const world = await createWorld()
  expect(world.heads()).toEqual(['a'])
  world.closed.add('a').add('b')
  world.agents.get('a')?.lose()
  await world.later(25_000)
  expect(world.heads()).toEqual([])
  await world.later(25_000)
  expect(world.heads()).toEqual(['c'])
  expect(world.events).toEqual([
    expect.stringMatching(/^a: head is failing over to c because it cannot start here: the owner of/),
  ])
  // Someone who is unaware of the failover redeploys.
  await world.deploy('a')
  world.closed.clear()
  for (const cloud of CLOUDS) await world.receive(cloud)
  await world.later(60_000)
  expect(world.heads()).toEqual(['c'])
  await world.report('b')
  for (const cloud of CLOUDS) await world.receive(cloud)
  expect(world.agents.get('b')?.deployment()?.failovers).toEqual([])
  await world.deploy('b')
  for (const cloud of CLOUDS) await world.receive(cloud)
  await world.later(60_000)
  expect(world.heads()).toEqual(['b'])
  world.stop()
})

test('a deployment made without knowing of a failover waits until the head has left its current cloud', async () => {
  const world = await createWorld()
  world.silent.add('b')
  world.closed.add('a')
  world.agents.get('a')?.lose()
  await world.later(60_000)
  expect(world.heads()).toEqual(['c'])
  await world.deploy('b')
  world.silent.clear()
  world.silent.add('c')
  for (const cloud of ['a', 'b']) await world.receive(cloud)
  await world.later(5_000)
  expect(world.heads()).toEqual(['c'])
  await world.later(120_000)
  expect(world.heads()).toEqual(['c'])
  world.silent.clear()
  await world.later(30_000)
  expect(world.heads()).toEqual(['b'])
  world.stop()
})

test('a head fails over to a cloud that must preempt a worker only if no cloud has free capacity', async () => {
  const world = await createWorld()
  const loseHead = async () => {
    const [cloud = ''] = world.heads()
    world.agents.get(cloud)?.lose()
    await world.later(60_000)
    return world.events.splice(0).map((text) => text.split(' because')[0])
  }
  world.closed.add('a')
  world.crowded.add('b')
  expect(await loseHead()).toEqual(['a: head is failing over to c'])
  world.closed.add('c')
  expect(await loseHead()).toEqual(['c: head is failing over to b'])
  expect(world.heads()).toEqual([])
  world.crowded.clear()
  await world.later()
  expect(world.heads()).toEqual(['b'])
  // Its own cloud could also preempt a worker.
  world.crowded.add('b').add('c')
  world.closed.delete('c')
  expect(await loseHead()).toEqual([])
  world.stop()
})

/** Events that can happen in any order. */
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
  (world, cloud) => world.receive(cloud),
  (world, cloud) => world.report(cloud),
  (world, cloud) => world.agents.get(cloud)?.restart(),
  (world) => world.later(),
  (world) => world.later(60_000),
]

test('under any mix of losses, closures, outages and redeployments, there are never two heads and eventually one', async () => {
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
      for (const cloud of CLOUDS) await world.receive(cloud)
      await world.later(120_000)
      expect(world.heads()).toHaveLength(1)
      // Members identify the current head by its generation.
      expect(world.generations).toEqual([...new Set(world.generations)].toSorted((one, other) => one - other))
      world.stop()
    }),
    { numRuns: 25 },
  )
}, 120_000)
