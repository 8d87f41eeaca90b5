import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { runServices } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import type { AssignmentRecord } from '../../src/assignment/assignment-state.ts'
import { createHealthService, type HealthDeps } from '../../src/assignment/health-service.ts'
import type { WorkerCheck } from '../../src/assignment/worker-check.ts'

const PROVIDES = [
  { name: 'http', port: 3128, probe: { type: 'tcp' } },
  { name: 'icp', port: 3130 },
]
const UNREACHABLE = 'cannot reach cache:3128 (10.0.0.5): timed out'

function start(role: 'worker' | 'fixed', queue?: WorkerCheck, own = 'none') {
  const clock = createVirtualClock()
  const world: {
    failure?: string | undefined
    queue: WorkerCheck | undefined
    probe: string
  } = {
    queue,
    probe: 'unknown',
  }
  const record: AssignmentRecord = {
    ...{ cluster: 'clu_1', outcome: null },
    assignment: { digest: '', secrets: {}, isDraining: false, dependsOn: ['cache'] },
  }
  const mesh = {
    membership: () => ({ role, slot: { service: own } }),
    ownHealth: () => world.probe,
    definition: () => ({ services: ['cache', 'other'].map((name) => ({ name, provides: PROVIDES })) }),
    resolve: () => [{ address: '10.0.0.5' }],
  } as unknown as ReturnType<HealthDeps['mesh']>
  const { service, health } = createHealthService({
    ...{ clock, log: silentLog, changed: createNotifier(), mesh: () => mesh, record: () => record },
    connect: async () => world.failure,
    checks: [async () => world.queue],
  })
  const stop = new AbortController()
  const ended = runServices([service], { clock, log: silentLog, signal: stop.signal, stopTimeoutMs: 1000 })
  onTestFinished(async () => {
    stop.abort()
    await ended
  })
  return { clock, world, health }
}

test('a machine reports an unreachable dependency within half a minute, with a stable start time', async () => {
  const { clock, world, health } = start('fixed')
  await clock.advance(1)
  expect(health()).toBeUndefined()
  world.failure = 'timed out'
  await clock.advance(30_000)
  const first = health()
  expect(first).toMatchObject({ conditions: [{ type: 'dependency-unreachable', message: UNREACHABLE }] })
  await clock.advance(300_000)
  expect(health()).toEqual(first)
  world.failure = undefined
  await clock.advance(10_000)
  expect(health()).toBeUndefined()
})

test('a worker is pending until a check has passed, and a single failed check is not reported', async () => {
  const { clock, world, health } = start('worker', { state: 'unusable', message: 'slurmd is not running' })
  await clock.advance(1)
  expect(health()).toMatchObject({ conditions: [{ type: 'queue-pending' }] })
  world.queue = { state: 'usable' }
  await clock.advance(3_000)
  expect(health()).toEqual({ conditions: [], isInQueue: true })
  world.queue = { state: 'unusable', message: 'the Slurm node is down: \u001b[2J' }
  await clock.advance(30_000)
  expect(health()).toMatchObject({
    conditions: [{ type: 'queue-unusable', message: 'the Slurm node is down: \ufffd[2J' }],
    isInQueue: false,
  })
})

test('a worker reports the result of its own probe, which it cannot publish in the mesh', async () => {
  const { clock, world, health } = start('worker', undefined, 'other')
  await clock.advance(1)
  expect(health()).toBeUndefined()
  for (const probe of ['failing', 'passing']) {
    world.probe = probe
    await clock.advance(10_000)
    expect(health()).toEqual({ conditions: [], probe })
  }
})
