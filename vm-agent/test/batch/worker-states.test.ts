import { decideScaling, INITIAL_AUTOSCALER_STATE } from '@muster/clusters/autoscaler/autoscaler.ts'
import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { NO_MACHINES } from '@muster/clusters/autoscaler/scaling-view.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { decodeCondorQueue, INITIAL_CONDOR_STATE } from '../../src/batch/htcondor/queue-report.ts'
import { formatNodeState } from '../../src/batch/slurm/node.ts'
import { decodeSlurmQueue } from '../../src/batch/slurm/parse-queue.ts'
import { queueActivityIn, queueReading } from '../../src/demand/queue-workers.ts'
import { jobLine } from './slurm/slurm-output.ts'

const DEFINITION: ClusterDefinition = {
  services: [{ name: 'worker', kind: 'scalable', max: 3 }],
  clouds: [{ name: 'a' }],
}
const MEMBER = {
  role: 'worker',
  slot: { service: 'worker', cloud: 'a', slot: 0, generation: 1 },
  address: '10.0.0.2',
  status: 'alive',
  isDraining: false,
} as const

/** Whether the autoscaler removes the only worker after an hour of this report. */
function isRemoved(report: QueueReport, unusable: number[] = []): boolean {
  const services = [{ service: 'worker', ...NO_MACHINES, live: 1, allowed: 1, unusable }]
  const inputAt = (now: number) => ({
    now,
    startedAt: 0,
    definition: DEFINITION,
    queue: queueReading(report, [MEMBER], now),
    clouds: new Map([['a', { at: now, response: { number: 0, isReady: true, machines: 1, services } }]]),
  })
  const { state } = decideScaling(inputAt(0), INITIAL_AUTOSCALER_STATE)
  const [target] = decideScaling(inputAt(3_600_000), state).targets.get('a') ?? []
  return target?.count === 0 || target?.idle.length !== 0
}

const slurmJob = (state: string) => jobLine({ state, nodeList: 'worker-a-0' })
const slurm = (state: string, jobs = '', cpus = '0/2/0/2', reason = 'none') =>
  decodeSlurmQueue(jobs, `worker-a-0|${state}|${cpus}|10.0.0.2|4000|0|a|6818|${reason}\n`).report

test.each(['mix-', 'mixed-', 'alloc+', 'mix@', 'alloc!', 'plnd', 'resv', 'block'])(
  'a Slurm node in the state %s accepts jobs',
  (state) => {
    expect(slurm(state).machines).toHaveLength(1)
  },
)

test.each(['mix-', 'mix*', 'alloc$', 'drng', 'drng@', 'failg', 'inval'])(
  'a Slurm node in the state %s is kept while either command shows a job',
  (state) => {
    expect(isRemoved(slurm(state, slurmJob('RUNNING')))).toBe(false)
    expect(isRemoved(slurm(state, '', '1/1/0/2'))).toBe(false)
  },
)

test.each(['maint', 'maint*', 'boot^', 'drain$', 'idle#', 'novel', 'novel*', 'idle&', '?', ''])(
  'an empty Slurm node in the state "%s" is kept',
  (state) => {
    expect(isRemoved(slurm(state))).toBe(false)
    expect(isRemoved(slurm(state), [0])).toBe(false)
  },
)

test.each(['down', 'down*', 'drain', 'drng', 'idle*', 'inval', 'fail', 'unk', 'idle%', 'drain~'])(
  'a Slurm node in the state %s is removed once its jobs have ended',
  (state) => {
    expect(isRemoved(slurm(state, slurmJob('COMPLETING')))).toBe(true)
  },
)

test('a suspended job keeps its node, and so does a job on a node that sinfo omits', () => {
  expect(isRemoved(slurm('idle'))).toBe(true)
  expect(isRemoved(slurm('idle', slurmJob('SUSPENDED')))).toBe(false)
  expect(isRemoved(decodeSlurmQueue(slurmJob('RUNNING'), '').report)).toBe(false)
})

test.each(['drain', 'down', 'down*', 'fail'])(
  'a node in the state %s is kept if that was an administrator',
  (state) => {
    expect(isRemoved(slurm(state, '', '0/0/2/2', 'checking its disk'), [0])).toBe(false)
    expect(isRemoved(slurm(state, '', '0/0/2/2', 'Kill task failed'), [0])).toBe(true)
  },
)

test.each([slurmJob('NOVEL'), slurmJob('RUNNING').slice(0, 12), '{"jobs": []}'])(
  'the output %j is quoted, and removes nothing',
  (jobs) => {
    expect([isRemoved(slurm('idle', jobs)), isRemoved(slurm('down', jobs))]).toEqual([false, false])
    expect(slurm('idle', jobs).notices?.[0]?.message).toContain(jobs.slice(0, 5))
  },
)

test('an unrecognized state is quoted', () => {
  expect(formatNodeState({ state: 'mix&', reason: 'none' })).toBe('the Slurm node is in the unrecognized state "mix&"')
})

test('a busy worker of any queue is kept although its agent reports it as unusable', () => {
  expect(isRemoved({ waiting: [], machines: [{ name: 'worker-a-0', slots: 2, usedSlots: 1 }] }, [0])).toBe(false)
})

test.each([
  ['Drained true 1 2 true', '', false],
  ['Claimed true 2 2 false', '', false],
  ['Novel false 2 2 true', '', false],
  ['Owner false 2 2 true', '1 7 2 5 1 1 0 0 0 100/0 slot1_1@worker-a-0.lab - 0 -', false],
  ['Owner false 2 2 true', '', true],
  ['Drained true 2 2 true', '', false],
])('an HTCondor slot "%s" with the jobs "%s" is removed: %s', (slot, jobs, expected) => {
  const machines = `worker-a-0.lab <10.0.0.2:9618> ${slot} 4000 4000 0 0\n`
  expect(isRemoved(decodeCondorQueue({ machines, jobs }, INITIAL_CONDOR_STATE, 0).report)).toBe(expected)
})

test('a draining worker whose agent has died is reported as busy while it responds to the queue', () => {
  const busyOf = (isBusy: boolean) => {
    const report = { waiting: [], machines: [], unavailable: [{ name: 'worker-a-0', reason: 'drained', isBusy }] }
    const reading = queueReading(report, [{ ...MEMBER, status: 'gone', isDraining: true }], 0)
    return queueActivityIn(reading, 'a').workers.flatMap(({ busy }) => busy)
  }
  expect([busyOf(true), busyOf(false)]).toEqual([[0], []])
})

test('even a worker that fails every job is kept while the queue is not understood', () => {
  const report = { waiting: [], machines: [{ name: 'worker-a-0', slots: 2, usedSlots: 1, ended: 3, failed: 3 }] }
  expect([isRemoved(report), isRemoved({ ...report, isIncomplete: true })]).toEqual([true, false])
})
