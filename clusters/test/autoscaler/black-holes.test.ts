import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { expect, test } from 'vitest'
import { decideMachines, NO_SCALING_MEMORY, type QueueWorker } from '../../src/autoscaler/decide-machines.ts'

const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
    { name: 'worker', kind: 'scalable', max: 50, slotsPerVm: 1 },
  ],
  clouds: [{ name: 'a' }],
}
const MINUTE = 60_000
const worker = (slot: number, ended: number, failed: number): QueueWorker => {
  return { service: 'worker', cloud: 'a', slot, slots: 1, usedSlots: 0, ended, failed }
}

/** A head that sees these workers and 100 waiting jobs, minute by minute. */
function createHead() {
  let memory = NO_SCALING_MEMORY
  return (minute: number, workers: readonly QueueWorker[], coming = 0) => {
    const now = minute * MINUTE
    const allowed = workers.length + coming
    const services = [{ service: 'worker', live: workers.length, coming, draining: 0, drained: 0, allowed }]
    const answer = { number: 0, isReady: true, machines: workers.length, services }
    const reading = { readAt: now, waiting: [{ slots: 1, jobs: 100 }], workers, unlisted: [] }
    const clouds = new Map([['a', { at: now, answer }]])
    const decision = decideMachines({ now, startedAt: 0, definition: DEFINITION, reading, clouds }, memory)
    memory = decision.memory
    const [target] = decision.targets.get('a') ?? []
    return { count: target?.count, idle: target?.idle, why: target?.why.join('; ') }
  }
}

test('new workers that fail every job at once leave, and after five of them no more are started', () => {
  const look = createHead()
  const four = [0, 1, 2, 3].map((slot) => worker(slot, 3, 3))
  const first = look(1, four)
  expect(first.idle).toEqual([0, 1, 2, 3])
  expect(first.count).toBeGreaterThan(4)
  const closed = look(2, [worker(4, 7, 7)])
  expect(closed).toMatchObject({ count: 0, idle: [4] })
  expect(closed.why).toContain('a: all jobs failed within seconds on 5 new workers; one more is tried in 30 min')
  expect(look(31, []).count).toBe(0)
  // One is tried, and no other one before it has shown what it is.
  expect(look(32, []).count).toBe(1)
  expect(look(33, [], 1).count).toBe(1)
  expect(look(34, [worker(0, 0, 0)]).count).toBe(1)
  expect(look(35, [worker(0, 3, 3)])).toMatchObject({ count: 0, idle: [0] })
  expect(look(65, []).count).toBe(1)
  expect(look(66, [worker(0, 1, 0)]).count).toBeGreaterThan(1)
})

test('machines on their way to a cloud where all jobs fail are ended: they would fail more', () => {
  const look = createHead()
  const five = [0, 1, 2, 3, 4].map((slot) => worker(slot, 3, 3))
  expect(look(1, [worker(0, 0, 0)], 20).count).toBeGreaterThan(20)
  expect(look(2, five, 15).count).toBe(0)
})

test('old workers, and those with one good job, are not to blame for jobs that fail', () => {
  const look = createHead()
  const workers = [0, 1, 2, 3, 4, 5]
  expect(
    look(
      1,
      workers.map((slot) => worker(slot, 9, 8)),
    ).idle,
  ).toEqual([])
  expect(
    look(
      62,
      workers.map((slot) => worker(slot, 9, 9)),
    ),
  ).toMatchObject({ idle: [] })
})
