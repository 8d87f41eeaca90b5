import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { decideScaling, INITIAL_AUTOSCALER_STATE } from '../../src/autoscaler/autoscaler.ts'
import type { QueueWorker } from '../../src/autoscaler/autoscaler-input.ts'
import type { WaitingJobs } from '../../src/autoscaler/queue-report.ts'
import { NO_MACHINES } from '../../src/autoscaler/scaling-view.ts'

const CPU: ClusterService = { name: 'cpu', kind: 'scalable', max: 9, flavor: { cpus: 4, memoryMiB: 8000 } }
/** The cloud gives it a flavor with two GPUs of the model t4. */
const SMALL: ClusterService = { name: 'small', kind: 'scalable', max: 9, flavor: { cpus: 2, gpus: 1 } }
const BIG: ClusterService = { name: 'big', kind: 'scalable', max: 9, flavor: { cpus: 32, gpus: 4, gpuModel: 'a100' } }
const T4 = { count: 2, model: 't4' }

function decide(
  waiting: readonly WaitingJobs[],
  { workers = [] as QueueWorker[], services = [SMALL, BIG, CPU], now = 0, state = INITIAL_AUTOSCALER_STATE } = {},
) {
  const states = services.map(({ name }) => {
    const live = workers.filter(({ service }) => service === name).length
    return { service: name, ...NO_MACHINES, live, allowed: live, ...(name === 'small' && { gpus: T4 }) }
  })
  const clouds = new Map([['a', { at: now, response: { number: 0, isReady: true, machines: 0, services: states } }]])
  const queue = { readAt: now, waiting, workers, unlisted: [] }
  const definition = { services, clouds: [{ name: 'a' }] }
  const decision = decideScaling({ now, startedAt: 0, definition, queue, clouds }, state)
  const targets = decision.targets.get('a') ?? []
  const counts = Object.fromEntries(targets.filter(({ count }) => count > 0).map((one) => [one.service, one.count]))
  return {
    counts,
    why: [targets[0]?.why, decision.notices.map(({ message }) => message)].join('\n'),
    state: decision.state,
  }
}

const worker = (usedSlots: number, usedGpus: number): QueueWorker => {
  return { service: 'small', cloud: 'a', slot: 0, slots: 8, usedSlots, gpus: T4, usedGpus }
}

test.each<[WaitingJobs, object, string]>([
  [{ slots: 1, jobs: 3, gpus: { count: 1 } }, { small: 2 }, 'pending jobs need 3 slots and 3 GPUs'],
  [{ slots: 1, jobs: 3, gpus: { count: 2 } }, { small: 3 }, '6 GPUs'],
  [{ slots: 1, jobs: 2, gpus: { count: 0.25 } }, { small: 1 }, '2 slots and 1 GPU'],
  [{ slots: 1, jobs: 2, gpus: { count: 3 } }, { big: 2 }, ''],
  [{ slots: 8, jobs: 1, gpus: { count: 1 } }, { big: 1 }, ''],
  [{ slots: 1, jobs: 5, gpus: { count: 1, model: 'a100' } }, { big: 2 }, ''],
  [{ slots: 1, jobs: 1, machines: 2, gpus: T4 }, { small: 2 }, ''],
  [{ slots: 1, jobs: 4 }, { cpu: 1 }, ''],
  [{ slots: 1, jobs: 4, memoryMiB: 100 }, { cpu: 1 }, ''],
  [{ slots: 8, jobs: 1 }, {}, 'only workers with GPUs could run 1 job without GPUs'],
  [{ slots: 1, jobs: 1, memoryMiB: 50_000 }, {}, 'a worker with enough slots has 6800 MiB'],
  [{ slots: 1, jobs: 1, gpus: { count: 8 } }, {}, 'such as 8 GPUs; workers have 2 GPUs (t4) or 4 GPUs (a100)'],
  [{ slots: 1, jobs: 1, gpus: { count: 1, model: 'h100' } }, {}, 'no worker has the GPUs for 1 job'],
])('%j launches %j', (jobs, counts, why) => {
  expect(decide([jobs])).toMatchObject({ counts, why: expect.stringContaining(why) })
})

test('free CPUs count only as far as their worker has free GPUs', () => {
  const jobs = (count: number) => [{ slots: 1, jobs: count, gpus: { count: 1 } }]
  expect(decide(jobs(1), { workers: [worker(1, 1)] }).counts).toEqual({ small: 1 })
  expect(decide(jobs(2), { workers: [worker(1, 1)] }).counts).toEqual({ small: 2 })
  expect(decide(jobs(1), { workers: [worker(2, 2)] }).counts).toEqual({ small: 2 })
  expect(decide([{ slots: 1, jobs: 1, gpus: T4 }], { workers: [worker(1, 1)] }).counts).toEqual({ small: 2 })
})

test('shares fill the rest of a card before another worker is launched', () => {
  const jobs = (count: number) => [{ slots: 1, jobs: count, gpus: { count: 0.1 } }]
  expect(decide(jobs(3), { workers: [worker(1, 1.7)] }).counts).toEqual({ small: 1 })
  expect(decide(jobs(4), { workers: [worker(1, 1.7)] }).counts).toEqual({ small: 2 })
})

test.each([
  [0, {}],
  [0.25, { small: 1 }],
  [1, { small: 1 }],
])('a busy worker with %i GPUs in use leaves %j after the idle timeout', (usedGpus, counts) => {
  const workers = [worker(4, usedGpus)]
  expect(decide([], { workers, state: decide([], { workers }).state, now: 300_000 }).counts).toEqual(counts)
})
