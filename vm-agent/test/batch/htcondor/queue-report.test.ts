import { expect, test } from 'vitest'
import { condorAddresses } from '../../../src/batch/htcondor/parse-jobs-and-slots.ts'
import { decodeCondorQueue, INITIAL_CONDOR_STATE } from '../../../src/batch/htcondor/queue-report.ts'

/** The time at which HTCondor 23.9.6 printed these lines (apart from the memory values). */
const NOW = 1_798_044_340_000

/** Jobs that need one license, two machines or four processors, and jobs from two factories. */
const JOBS = `6 9 2 5 1 1 0 0 0 128 slot1_1@w1@w1 <10.99.0.2:17927?alias=w1> 1798044281 concurrency_limit_licence_reached_
6 9 1 5 1 1 0 0 0 128 - - 1798044321 concurrency_limit_licence_reached_
6 9 1 5 1 1 0 0 0 128 - - 0 -
2 10 1 11 1 2 0 0 0 128 - - 0 -
2 11 2 5 1 1 0 92 50 128 slot1_1@w2@w2 <10.99.0.3:5955?alias=w2> 1798044281 no_match_found_
2 11 2 5 1 1 0 92 50 128 slot1_2@w1@w1 <10.99.0.2:17927?alias=w1> 0 -
2 11 2 5 1 1 0 92 50 128 slot1_2@w2@w2 <10.99.0.3:5955?alias=w2> 0 -
2 11 2 5 1 1 0 92 50 128 slot1_3@w2@w2 <10.99.0.3:5955?alias=w2> 0 -
2 11 2 5 1 1 0 92 50 128 slot1_4@w2@w2 <10.99.0.3:5955?alias=w2> 0 -
2 11 1 5 1 1 0 92 50 128 - - 1798044321 no_match_found_
2 11 1 5 1 1 0 92 50 128 - - 0 -
2 11 1 5 1 1 0 92 50 128 - - 0 -
7 12 1 5 1 1 0 0 0 128 - - 1798044321 no_match_found_
7 12 1 5 1 1 0 0 0 128 - - 0 -
8 13 1 5 4 1 0 0 0 128 - - 1798044321 no_match_found_
`
const MACHINES = `w1 <10.99.0.2:17927?addrs=10.99.0.2-17927&alias=w1> Unclaimed false 0 2 true 0 2000
w2 <10.99.0.3:5955?addrs=10.99.0.3-5955&alias=w2> Unclaimed false 0 4 true 0 4000
`

const poll = (jobs: string, machines = '', memory = INITIAL_CONDOR_STATE, now = NOW) =>
  decodeCondorQueue({ jobs, machines }, memory, now)
const pollTwice = (jobs: string, machines: string) => poll(jobs, machines, poll(jobs, machines).memory)
const waitingOf = (jobs: string) => poll(jobs).report.waiting.map(({ origin, ...request }) => request)

test('jobs are counted by processors, factories include their future jobs, and licenses are not counted', () => {
  expect(pollTwice(JOBS, MACHINES).report).toMatchObject({
    retained: [
      { name: 'w1', address: '10.99.0.2' },
      { name: 'w2', address: '10.99.0.3' },
    ],
    // Two of the parallel job, three of a factory that may have 42 more, two of the other.
    waiting: [
      { slots: 1, jobs: 2 + 3 + 42, memoryMiB: 128 },
      { slots: 1, jobs: 2, memoryMiB: 128 },
      { slots: 4, jobs: 1, memoryMiB: 128 },
    ],
    machines: [
      { name: 'w1', address: '10.99.0.2', slots: 2, usedSlots: 2, memoryMiB: 2000, usedMemoryMiB: 2000 },
      { name: 'w2', address: '10.99.0.3', slots: 4, usedSlots: 4, memoryMiB: 4000, usedMemoryMiB: 4000 },
    ],
    totals: { running: 6, pending: 9 },
  })
})

test('the first job in an empty pool is detected, and an empty queue prints nothing', () => {
  expect(poll('1 1 1 5 1 1 0 0 0 128 - - 0 -\n').report).toMatchObject({
    waiting: [{ slots: 1, jobs: 1, memoryMiB: 128 }],
    machines: [],
    totals: { running: 0, pending: 1 },
  })
  expect(poll('').report).toEqual({ waiting: [], machines: [], totals: { running: 0, pending: 0 } })
})

test('jobs that are deferred, run on the head or belong to other queues launch no machines', () => {
  expect(waitingOf('1 1 1 5 1 1 2000000000 0 0 128 - - 0 -\n')).toEqual([])
  expect(waitingOf('1 1 1 5 1 1 1798044339 0 0 128 - - 0 -\n')).toEqual([{ slots: 1, jobs: 1, memoryMiB: 128 }])
  for (const universe of [7, 9, 12]) expect(waitingOf(`1 1 1 ${universe} 1 1 0 0 0 128 - - 0 -\n`)).toEqual([])
})

test('a limit with stale data does not keep a job from getting a machine', () => {
  const job = (refusedAt: number) => `1 1 1 5 1 1 0 0 0 128 - - ${refusedAt} concurrency_limit_licence_reached\n`
  expect(waitingOf(job(NOW / 1000 - 60))).toEqual([])
  expect(waitingOf(job(NOW / 1000 - 600))).toEqual([{ slots: 1, jobs: 1, memoryMiB: 128 }])
})

test('machines that accept jobs are listed, whole or partitioned, and are busy as soon as the queue shows it', () => {
  const lines = [
    'a.example.org <10.0.0.2:9618?addrs=10.0.0.2-9618+[fd00--2]-9618> Unclaimed false 8 8 true 8000 8000',
    ...[
      'b <[fd00::3]:9618?x=y> Claimed false 2 2 false 2000 2000',
      'b <[fd00::3]:9618?x=y> Unclaimed false 2 2 false 2000 2000',
    ],
    ...[
      'c <10.0.0.4:9618> Drained true 4 4 true 4000 4000',
      'd <10.0.0.5:9618> Owner false 4 4 false 4000 4000',
      'error of some kind',
    ],
  ]
  const running = '1 1 2 5 3 1 0 0 0 128 slot1_1@a.example.org - 0 -\n'
  expect(pollTwice(running, lines.join('\n')).report.machines).toEqual([
    { name: 'a', address: '10.0.0.2', slots: 8, usedSlots: 3, memoryMiB: 8000, usedMemoryMiB: 128 },
    { name: 'b', address: 'fd00::3', slots: 4, usedSlots: 2, memoryMiB: 4000, usedMemoryMiB: 2000 },
  ])
})

test('a job that starts or ends between the two listings counts once', () => {
  const machine = (free: number) => `w1 <10.0.0.2:9618> Unclaimed false ${free} 4 true ${free * 1000} 4000\n`
  const waiting = '1 1 1 5 1 1 0 0 0 1000 - - 0 -\n'
  const running = '1 1 2 5 1 1 0 0 0 1000 slot1_1@w1 - 0 -\n'
  const begun = poll(waiting, machine(3))
  expect(begun.report).toMatchObject({ waiting: [{ jobs: 1 }], machines: [{ usedSlots: 0, usedMemoryMiB: 0 }] })
  const ended = poll(running, machine(4), begun.memory)
  expect(ended.report).toMatchObject({ waiting: [], machines: [{ usedSlots: 1, usedMemoryMiB: 1000 }] })
  expect(poll('', machine(3), ended.memory).report.machines).toMatchObject([{ usedSlots: 0 }])
})

test('a parallel job occupies slots on all its machines as soon as it runs', () => {
  const machines = ['w1', 'w2'].map((name) => `${name} <10.0.0.2:9618> Unclaimed false 4 4 true 4000 4000\n`).join('')
  const { report } = poll('1 1 2 11 2 3 0 0 0 128 slot1_1@w1,slot1_1@w2,slot1_2@w2 - 0 -\n', machines)
  expect(report.machines.map(({ usedSlots }) => usedSlots)).toEqual([2, 4])
})

test("the queue's known machines are those it lists plus those with running jobs", () => {
  const lost = '1 1 2 5 1 1 0 0 0 128 slot1_1@w9 <10.99.0.9:5955?alias=w9> 0 -\n'
  const former = '1 2 1 5 1 1 0 0 0 128 - <10.99.0.8:5955?alias=w8> 0 -\n'
  const drained = 'w3 <10.99.0.4:5955?alias=w3> Drained true 4 4 true 4000 4000\n'
  const addresses = ['10.99.0.2', '10.99.0.3', '10.99.0.4', '10.99.0.9']
  expect(condorAddresses(MACHINES + drained, JOBS + lost + former)).toEqual(addresses)
})

test("a job's digest follows its requirements, but not its autocluster", () => {
  const digestOf = (kind: number, requirements: number) =>
    poll(`${kind} 7 1 5 1 1 0 0 0 128/0/${requirements} - - 0 -\n`).report.waiting[0]?.origin?.digest
  expect(digestOf(1, 200)).toBe(digestOf(2, 200))
  expect(digestOf(1, 200)).not.toBe(digestOf(1, 180))
})

test('memory that depends on the machine counts as none', () => {
  expect(waitingOf('4 7 1 5 1 1 0 0 0 error - - 0 -\n')).toEqual([{ slots: 1, jobs: 1, memoryMiB: 0 }])
})

test('a line that is cut off is quoted', () => {
  expect(poll('4 7 2 5').report).toMatchObject({
    isIncomplete: true,
    notices: [{ message: expect.stringContaining('4 7 2 5') }],
  })
})

test.each(['1 0 error 9 128 - - 0 -', '-5 0 0 0 128 - - 0 -', `1 0 0 0 128 - - ${NOW} concurrency_limit`])(
  "what one user sets does not hide another's jobs: %s",
  (forged) => {
    const jobs = `0/max 1 1 5 1 ${forged}\n0/ada 2 1 5 1 1 0 0 0 128 - - 0 -\n`
    expect(waitingOf(jobs)).toContainEqual({ slots: 1, memoryMiB: 128, jobs: 1 })
  },
)
