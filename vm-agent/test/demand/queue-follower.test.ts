import { NO_MACHINES } from '@muster/clusters/autoscaler/sight.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { MeshError } from '@muster/mesh/fault.ts'
import { DEFINITION_PROTOCOL } from '@muster/mesh/node/program-requests.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { ScaleAnswer, ScaleRequest } from '@muster/protocol/wire/scaling.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createAskAgent } from '../../src/demand/ask-program.ts'
import type { ClusterSession } from '../../src/demand/demand-service.ts'
import { createQueueFollower } from '../../src/demand/queue-follower.ts'
import { QueueError } from '../../src/demand/queue-program.ts'
import { createDefinitionReader } from '../../src/demand/read-definition.ts'

const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
    { name: 'worker', kind: 'scalable', max: 20, slotsPerVm: 4 },
  ],
  clouds: [{ name: 'cern', agents: [{ peer: createIdentity(new Uint8Array(32)).peer, addresses: [] }] }],
}
const MINUTE = 60_000

/** A head without workers, whose queue and agent the test has in hand. */
function startHead(definition = DEFINITION) {
  const clock = createVirtualClock()
  const queue = { jobs: 0, fault: undefined as QueueError | undefined }
  const agent = { isAway: false, heard: [] as ScaleRequest[], coming: 0 }
  const placeholders: string[] = []
  const document = JSON.stringify(definition)
  const encode = (value: unknown) => new TextEncoder().encode(JSON.stringify(value))
  const answer = (): ScaleAnswer => ({
    ...{ number: 1, isReady: true, machines: 1 },
    services: [{ service: 'worker', ...NO_MACHINES, coming: agent.coming, allowed: agent.coming, memoryMiB: 10_000 }],
  })
  const session = {
    mesh: {
      members: () => [],
      membership: () => undefined,
      definition: () => ({ document: digestText(document), coordinator: 'coordinator', clouds: [] }),
    },
    node: {
      programs: {
        ask: async (_: string, protocol: unknown, request: Uint8Array) => {
          if (protocol === DEFINITION_PROTOCOL) return new TextEncoder().encode(document)
          agent.heard.push(JSON.parse(new TextDecoder().decode(request)))
          if (agent.isAway) throw new MeshError('unreachable', 'away')
          // Its machines never finish booting.
          agent.coming = agent.heard.at(-1)?.targets?.[0]?.count ?? agent.coming
          return encode(answer())
        },
      },
    },
  } as unknown as ClusterSession
  const follow = createQueueFollower({
    ...{ clock, log: silentLog, forgetWorkers: async () => undefined },
    readDefinition: createDefinitionReader(clock),
    askAgent: createAskAgent(clock),
    keepPlaceholders: async (shapes) => {
      placeholders.push(shapes.map(({ service, cloud, memoryMiB }) => `${service.name} ${cloud} ${memoryMiB}`).join())
    },
    readQueue: async () => {
      if (queue.fault !== undefined) throw queue.fault
      return { waiting: queue.jobs === 0 ? [] : [{ slots: 1, jobs: queue.jobs }], machines: [] }
    },
  })
  /** @returns what the agent has heard meanwhile */
  const run = async (ms: number) => {
    const before = agent.heard.length
    for (const end = clock.monotonic() + ms; clock.monotonic() < end; ) {
      const { lookMs } = await follow(session, new AbortController().signal)
      await clock.advance(lookMs)
    }
    return agent.heard.slice(before)
  }
  return { queue, agent, placeholders, run }
}

test('the agents of a quiet cluster hear from the head often enough to believe it, and no more often', async () => {
  const { run } = startHead()
  await run(MINUTE)
  const heard = await run(15 * MINUTE)
  const words = heard.filter(({ targets }) => targets !== undefined)
  expect(words).toHaveLength(30)
  expect(heard).toHaveLength(60)
})

test('jobs that come bring machines with the next look, though the clouds were left in peace', async () => {
  const { queue, run } = startHead()
  await run(2 * MINUTE)
  queue.jobs = 8
  const heard = await run(5_000)
  expect(heard.at(-1)?.targets).toMatchObject([{ service: 'worker', count: 2 }])
})

test('numbers that jump fill no cloud: a peak brings one limited step, and what is on its way is neither doubled nor ended', async () => {
  const services = DEFINITION.services.map((one) => (one.kind === 'scalable' ? { ...one, max: 1000 } : one))
  const { queue, agent, run } = startHead({ ...DEFINITION, services })
  await run(2 * MINUTE)
  const counts = []
  for (const jobs of [1_000_000, 0, 128, 0, 4, 128, 0, 128]) {
    queue.jobs = jobs
    await run(5_000)
    counts.push(agent.coming)
  }
  expect(counts).toEqual(Array(8).fill(32))
})

test('Slurm, and no other queue, is told which workers may come, with the flavor that the agent has chosen', async () => {
  const services = DEFINITION.services.map((one) => (one.demand ? { ...one, demand: { source: 'htcondor' } } : one))
  const [slurm, other] = [startHead(), startHead({ ...DEFINITION, services })]
  for (const { run } of [slurm, other]) await run(5_000)
  expect(slurm.placeholders).toEqual(['worker cern 8500'])
  expect(other.placeholders).toEqual([])
})

test('an agent that does not answer is asked again and again', async () => {
  const { agent, run } = startHead()
  await run(2 * MINUTE)
  agent.isAway = true
  await run(2 * MINUTE)
  expect((await run(2 * MINUTE)).length).toBeGreaterThanOrEqual(8)
})

const SILENT = new QueueError('no-queue', 'squeue cannot read the queue: it did not end in time')
const RUBBISH = new QueueError('bad-report', 'What /opt/report prints is not a queue report: it is not JSON')
const wordsIn = (heard: readonly ScaleRequest[]) => heard.filter(({ targets }) => targets !== undefined)

test.each([SILENT, RUBBISH])(
  'while a queue cannot be read, the count stays and agents hear why: $code',
  async (fault) => {
    const { queue, run } = startHead()
    queue.jobs = 8
    await run(MINUTE)
    Object.assign(queue, { jobs: 40, fault })
    const words = wordsIn(await run(20 * MINUTE))
    expect(words.length).toBeGreaterThanOrEqual(20)
    for (const word of words) {
      expect(word).toMatchObject({ trouble: fault.message, targets: [{ count: 2 }] })
      expect(word.targets?.[0]?.why[0]).toBe(fault.message)
    }
    queue.fault = undefined
    const last = wordsIn(await run(MINUTE)).at(-1)
    expect([last?.trouble, last?.targets?.[0]?.count]).toEqual([undefined, 10])
  },
)

test('a queue that has never answered is no trouble in the first three minutes of its head', async () => {
  const { queue, run } = startHead()
  queue.fault = SILENT
  const troublesIn = async (ms: number) => new Set(wordsIn(await run(ms)).map(({ trouble }) => trouble))
  expect(await troublesIn(3 * MINUTE)).toEqual(new Set([undefined]))
  expect(await troublesIn(MINUTE)).toEqual(new Set([SILENT.message]))
})
