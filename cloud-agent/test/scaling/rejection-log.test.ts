import { sampleDeployment } from '@muster/cloud-agent/simulator/sample-deployment.ts'
import type { MeshNode } from '@muster/mesh/mesh.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { createLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, test } from 'vitest'
import { EMPTY_STATE } from '../../src/lifecycle/agent-state.ts'
import { DEFAULT_LIMITS } from '../../src/lifecycle/limits.ts'
import { createScaleRequestHandler } from '../../src/scaling/scale-request-handler.ts'
import { openScalingTargets } from '../../src/scaling/scaling-targets.ts'
import { createMemoryEntries } from './memory-entries.ts'

const DEPLOYMENT = sampleDeployment({
  definition: {
    services: [
      { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
      { name: 'worker', kind: 'scalable', max: 9 },
    ],
    clouds: [{ name: 'here' }],
  },
})
const { cluster } = DEPLOYMENT
const member = (peer: string, service: string, generation: number) => ({
  peer,
  slot: { service, cloud: 'here', slot: 0, generation },
})

function startAgent() {
  const clock = createVirtualClock()
  const lines: unknown[] = []
  const members = [member('worker', 'worker', 5), member('former head', 'head', 1), member('head', 'head', 2)]
  const scaling = openScalingTargets(createMemoryEntries())
  const node = { mesh: { cluster, members: () => members, resolve: () => [] } } as unknown as MeshNode
  const response = createScaleRequestHandler(node, {
    ...{ clock, scaling, random: createSeededRandom(1), changeNotifier: createNotifier() },
    log: createLog({ level: 'warn', format: 'json', destination: { write: (line) => lines.push(JSON.parse(line)) } }),
    reconciler: {
      state: () => EMPTY_STATE,
      isLost: () => false,
      bootTimeoutMs: () => 900_000,
      dispatch: () => undefined,
    },
    deployments: { all: () => new Map([[cluster, DEPLOYMENT]]) },
    catalogPoller: { current: () => undefined },
    assignments: { statusOf: () => undefined },
    launchPolicy: { limits: () => DEFAULT_LIMITS },
    events: { add: () => undefined },
  })
  const demand = (peer: string, count: number) =>
    response({ number: response({}, peer).number, targets: [{ service: 'worker', count, idle: [], why: [] }] }, peer)
  return { clock, lines, members, demand }
}

test('scale requests from anyone but the head are counted by cause', () => {
  const { lines, demand } = startAgent()
  demand('head', 4)
  for (const peer of ['worker', 'former head', 'stranger'])
    expect(() => demand(peer, 9)).toThrow("Only the cluster's head")
  expect(lines).toMatchObject([
    { cluster, peer: 'worker', code: 'not-head', count: 1 },
    { cluster, peer: 'former head', code: 'former-head', count: 1 },
    { cluster, peer: 'stranger', code: 'not-head', count: 2 },
  ])
})

test('an older head whose successor is not visible gets a response, but its targets are refused', () => {
  const { lines, members, demand } = startAgent()
  demand('head', 4)
  members.pop()
  expect(demand('former head', 9).services).toMatchObject([{ allowed: 4 }])
  expect(lines).toMatchObject([{ peer: 'former head', code: 'older-generation', count: 1 }])
})

test('a flood of refused requests is fully counted without flooding the log', async () => {
  const { clock, lines, demand } = startAgent()
  const refuse = () => expect(() => demand('worker', 9)).toThrow("Only the cluster's head")
  for (let turn = 0; turn < 100; turn++) refuse()
  await clock.advance(10_000)
  refuse()
  expect(lines).toHaveLength(11)
  expect(lines.at(-1)).toMatchObject({ count: 101 })
})
