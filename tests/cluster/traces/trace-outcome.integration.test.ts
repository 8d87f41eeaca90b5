import { expect, test } from 'vitest'
import { decodeMachines } from './machine-log.ts'
import { outcomeOf } from './trace-outcome.ts'

const BEGIN = Date.parse('2026-12-23T20:00:00Z')

function event(action: string, name: string, second: number): string {
  const timestamp = new Date(BEGIN + second * 1000).toISOString()
  return JSON.stringify({ metadata: { action, source: `/1.0/instances/${name}?project=cloud-a` }, timestamp })
}

test('machines with the same name are distinguished by their lifetimes', () => {
  const machines = decodeMachines(
    [
      event('instance-created', 'one', 1),
      event('instance-started', 'one', 3),
      event('instance-deleted', 'one', 30),
      event('instance-created', 'one', 40),
      event('instance-created', 'two', 41),
      event('instance-deleted', 'two', 61),
      event('instance-deleted', 'one', 50).slice(0, 60),
    ].join('\n\n'),
  )
  expect(machines).toEqual([
    { name: 'one', createdAt: BEGIN + 1_000, deletedAt: BEGIN + 30_000 },
    { name: 'one', createdAt: BEGIN + 40_000, deletedAt: undefined },
    { name: 'two', createdAt: BEGIN + 41_000, deletedAt: BEGIN + 61_000 },
  ])
})

test('an outcome counts wait times, lost jobs, repeated jobs and unused machines', () => {
  const trace = [0, 1_000, 2_000].map((submittedAt) => ({ submittedAt, runMs: 5_000, slots: 1 }))
  const report = (kind: 'begun' | 'done', job: number, machine: string, second: number) => {
    return { kind, job, machine, at: BEGIN + second * 1000 }
  }
  const reports = [
    report('begun', 0, 'one', 10),
    report('done', 0, 'one', 15),
    report('begun', 1, 'one', 16),
    report('begun', 1, 'one', 17),
    report('begun', 1, 'two', 50),
    report('done', 1, 'two', 55),
  ]
  const machine = (name: string, from: number, to: number) => {
    return { name, createdAt: BEGIN + from * 1000, deletedAt: BEGIN + to * 1000 }
  }
  const machines = [machine('one', 1, 30), machine('one', 40, 60), machine('two', 40, 60)]
  expect(outcomeOf(trace, BEGIN, reports, machines)).toEqual({
    jobs: 3,
    meanWait: 12.5,
    longestWait: 15,
    lost: 1,
    repeated: 1,
    machines: 3,
    neverUsed: 1,
    machineSeconds: 69,
  })
})
