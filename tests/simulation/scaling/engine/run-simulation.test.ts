import { scalableServices } from '@muster/clusters/definition/scalable-services.ts'
import { DAY_MS, HOUR_MS } from '@muster/protocol/time/units.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { runSimulation, simulateCluster } from './run-simulation.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'

const SMALL: ClusterService = { name: 'small', kind: 'scalable', flavor: { cpus: 4, memoryMiB: 8000 } }
const LARGE: ClusterService = { name: 'large', kind: 'scalable', flavor: { cpus: 8, memoryMiB: 64_000 } }
const RUN_MS = 600_000

function simulate(services: ClusterService[], count: number, need: { readonly memoryMiB?: number }) {
  const jobs = Array.from({ length: count }, () => ({ submittedAt: 0, runMs: RUN_MS, slots: 1, ...need }))
  const options = { boots: { medianMs: 60_000, spread: 0, lost: 0 }, random: () => 0.5 }
  return simulateCluster({ services, clouds: [{ name: 'north' }] }, jobs, options)
}

test('memory-heavy jobs launch more workers', () => {
  expect(simulate([SMALL], 4, {}).started).toBe(1)
  expect(simulate([SMALL], 4, { memoryMiB: 3000 })).toMatchObject({ started: 2, neverUsed: 0, unserved: 0 })
})

test('a job waits for memory even when slots are free, and starts when another job ends', () => {
  const { waits } = simulate([{ ...SMALL, max: 1 }], 2, { memoryMiB: 4000 })
  expect(waits).toEqual([60_000, 60_000 + RUN_MS])
})

test("a job runs on the smallest workers with enough memory after the system's reserve", () => {
  expect(simulate([SMALL], 6, { memoryMiB: 8000 })).toMatchObject({ tooLarge: 6, started: 0 })
  expect(simulate([SMALL, LARGE], 6, { memoryMiB: 8000 })).toMatchObject({ tooLarge: 0, unserved: 0, started: 1 })
})

test('a job whose memory blocks all other jobs counts the whole worker as busy', () => {
  expect(simulate([SMALL], 1, { memoryMiB: 4000 }).busyMs).toBe(4 * simulate([SMALL], 1, {}).busyMs)
})

test("a simulation ends when only a cloud's min workers remain", () => {
  const jobs = Array.from({ length: 20 }, () => ({ submittedAt: 0, runMs: RUN_MS, slots: 1 }))
  const options = { boots: { medianMs: 60_000, spread: 0, lost: 0 }, random: () => 0.5 }
  const { started, samples } = simulateCluster(
    { services: [SMALL], clouds: [{ name: 'north', min: 2 }] },
    jobs,
    options,
  )
  expect(started).toBe(5)
  expect(samples.at(-1)).toMatchObject({ idle: 2, busy: 0 })
  expect(samples.at(-1)?.at).toBeLessThan(2 * RUN_MS)
})

test('week-long jobs run to completion, even when other jobs are abandoned', () => {
  const services = scalableServices([SMALL])
  const jobs = Array.from({ length: 3 }, () => ({ submittedAt: 0, runMs: 8 * DAY_MS, slots: 4 }))
  const options = { boots: { medianMs: 60_000, spread: 0, lost: 0 }, random: () => 0.5 }
  const startOne = (cluster: SimulatedCluster) => {
    for (const service of services) cluster.start(service, 'north')
    return Number.POSITIVE_INFINITY
  }
  expect(runSimulation(services, jobs, options, startOne)).toMatchObject({
    waits: [60_000, 60_000 + 8 * DAY_MS],
    busyMs: 16 * DAY_MS,
    machineMs: expect.closeTo(60_000 + 16 * DAY_MS, -5),
  })
})

test('a core-hour budget counts fixed services, kills no jobs, and blocks workers until the next day', () => {
  const jobs = [0, 2.5 * HOUR_MS].map((submittedAt) => ({ submittedAt, runMs: 2 * HOUR_MS, slots: 1 }))
  const { waits, budgetSpentMs } = simulateCluster(
    {
      services: [{ name: 'head', kind: 'singleton' }, SMALL],
      clouds: [{ name: 'north' }],
      budget: { coreHours: 3, per: 'day' },
    },
    jobs,
    { boots: { medianMs: 60_000, spread: 0, lost: 0 }, random: () => 0.5, beganAt: Date.parse('2026-01-05T20:00:00Z') },
  )
  const hours = (ms: number) => Math.round((10 * ms) / HOUR_MS) / 10
  expect(waits.map(hours)).toEqual([0, 1.5])
  // From 21:30 until midnight, and from 1:30 until the second worker has left.
  expect(hours(budgetSpentMs)).toBeGreaterThan(3)
  expect(hours(budgetSpentMs)).toBeLessThan(3.5)
})
