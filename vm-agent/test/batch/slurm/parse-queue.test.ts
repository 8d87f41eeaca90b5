import { workerShapes } from '@muster/clusters/autoscaler/worker-shapes.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { decodeHostlist } from '../../../src/batch/slurm/hostlist.ts'
import { decodeSlurmQueue } from '../../../src/batch/slurm/parse-queue.ts'
import { type PolicyTexts, parsePolicy } from '../../../src/batch/slurm/policy.ts'
import { type JobFields, jobLine, requestsIn } from './slurm-output.ts'

const definition: ClusterDefinition = {
  services: [
    { name: 'small', kind: 'scalable', max: 9, flavor: { cpus: 2, memoryMiB: 2400 } },
    { name: 'large', kind: 'scalable', max: 9, flavor: { cpus: 4, memoryMiB: 9600 } },
  ],
  clouds: [{ name: 'a' }],
}
const shapes = workerShapes({ definition, clouds: new Map() }, new Map())
const policyOf = (texts: Partial<PolicyTexts>) =>
  parsePolicy({ config: '', partitions: '', reservations: '', limits: '', ...texts }, 0)

function read(jobs: readonly JobFields[], texts: Partial<PolicyTexts> = {}, unserved = new Set<string>()) {
  return decodeSlurmQueue(jobs.map(jobLine).join(''), node('w1', 0), undefined, {
    shapes,
    policy: policyOf(texts),
    unserved,
  }).report
}
const jobsOf = (...jobs: readonly JobFields[]) => requestsIn(read(jobs))
const running = (fields: JobFields = {}) => ({ state: 'RUNNING', nodeList: 'w1', ...fields })

test('arrays are counted by the tasks that may run besides those that do', () => {
  expect(jobsOf({ id: '5_[1,3-9:2]' }, { id: 6, reason: 'Priority' })).toEqual([{ slots: 1, jobs: 6 }])
  expect(jobsOf({ id: '4_[2-50%5]' }, running({ id: '4_1' }))).toEqual([{ slots: 1, jobs: 4 }])
})

test.each([
  ['PartitionConfig', 1, undefined],
  ['MaxPoweredUpNodes', 1, undefined],
  ['Nodes required for job are DOWN, DRAINED or reserved for jobs in higher priority partitions', 1, undefined],
  ['ReqNodeNotAvail, UnavailableNodes:w1', 1, undefined],
  ['BeginTime,Resources', 1, undefined],
  ['Dependency', 0, undefined],
  ['BeginTime', 0, undefined],
  ['job requeued in held state', 0, undefined],
  ['MaxCpuPerAccount', 0, undefined],
  ['Licenses', 0, undefined],
  ['BadConstraints', 0, 'no-fit'],
  ['PartitionTimeLimit', 0, 'time-limit'],
  ['QOSMinMemory', 0, 'exceeds-limit'],
  ["Job's QOS not permitted to use this partition (p allows a not b)", 0, 'not-allowed'],
])('the reason "%s" needs %i workers, and is reported as %s', (reason, count, cause) => {
  const { waiting, blocked, notices } = read([{ reason }, running({ id: 2 })])
  expect([waiting.length, blocked?.[0]?.cause, notices]).toEqual([count, cause, undefined])
})

test('unknown reasons get one worker together, and are quoted without paths', () => {
  const report = read([
    { id: '1_[1-99]', reason: 'Novel: /home/ada/x' },
    { id: 2, cpus: 2, reason: 'Other' },
  ])
  expect(requestsIn(report)).toEqual([{ slots: 1, jobs: 1 }])
  expect(report.notices).toEqual([{ code: 'unrecognized', message: expect.stringContaining('"Novel: …"') }])
})

/** The fields are as Slurm 24.11.5 prints them. */
test.each<[string, JobFields, object]>([
  [
    '--mem=1536 -c2',
    { cpus: 2, cpusPerTask: 2, memory: '1.50G', tres: 'mem=1.50G,node=1' },
    { slots: 2, memoryMiB: 1536 },
  ],
  [
    '--mem-per-cpu=1G -c2',
    { cpus: 2, cpusPerTask: 2, memory: '1G', tres: 'mem=2G,node=1' },
    { slots: 2, memoryMiB: 2048 },
  ],
  [
    '--mem=1000 -N2',
    { cpus: 2, nodes: 2, memory: '1000M', tres: 'mem=2000M,node=2' },
    { machines: 2, memoryMiB: 1000 },
  ],
  ['--mem=0', { memory: 0, tres: 'mem=2000M,node=1' }, { isExclusive: true }],
  ['--exclusive', { sharing: 'NO' }, { isExclusive: true }],
  ['--mincpus=3', { minCpus: 3 }, { slots: 3 }],
  ['-N2 -n3 -c2', { cpus: 6, nodes: 2, cpusPerTask: 2, tres: 'node=2' }, { slots: 4, machines: 2 }],
  ['-n5 -c3', { cpus: 15, nodes: 5, cpusPerTask: 3, tres: 'node=1' }, { slots: 3, machines: 5 }],
  ['-N2-3', { nodes: 3, tres: 'node=2' }, { machines: 2 }],
  [
    '-n4 --mem-per-cpu=3G',
    { cpus: 4, memory: '3G', tres: 'mem=12G,node=1' },
    { slots: 2, machines: 2, memoryMiB: 6144 },
  ],
  ['--exclude', { excludedNodes: 'w[1-2]' }, { excluded: ['w1', 'w2'] }],
])('a job with %s', (_, fields, expected) => {
  expect(jobsOf(fields)).toEqual([{ slots: 1, jobs: 1, ...expected }])
})

test('the parts of a heterogeneous job need different workers', () => {
  expect(jobsOf({ id: '7+0' }, { id: '7+1', cpus: 2, cpusPerTask: 2 })).toMatchObject([
    { slots: 2, machines: 2, jobs: 1 },
  ])
})

test('no new worker helps a job that is bound to existing ones', () => {
  expect(
    jobsOf({ requiredNodes: 'w1' }, { requiredNodes: 'w1', reason: 'NewReason' }, { reservation: 'course' }),
  ).toEqual([])
})

test("jobs keep off reserved workers and off another user's exclusive ones, and within their partition", () => {
  const reservations = 'ReservationName=course EndTime=9 Nodes=w2 Flags=SPEC_NODES'
  const partitions = 'PartitionName=big NodeSets=big Nodes=placeholder-large-a-0123abcd-[1-9]'
  const { waiting } = read([{ partitions: 'big' }, running({ user: 1, sharing: 'USER' })], { reservations, partitions })
  expect(waiting).toMatchObject([{ excluded: ['w2', 'w1'], only: [{ service: 'large', cloud: 'a' }] }])
})

test('only the jobs that end before a maintenance period launch workers', () => {
  const jobs = [{ timeLimit: '59:00' }, { timeLimit: '1-00:00:00' }, { timeLimit: 'UNLIMITED', minTime: '5:00' }]
  const reservations = 'ReservationName=m StartTime=3600 EndTime=7200 Flags=MAINT,ALL_NODES'
  expect(read(jobs, { reservations })).toMatchObject({
    waiting: [{}, {}],
    blocked: [{ cause: 'maintenance', jobs: 1 }],
  })
})

test.each([
  ['SuspendExcNodes = (null)', undefined],
  ['SuspendExcNodes = w[0-2]:1,w3', ['w1', 'w3']],
  ['SuspendExcParts = main', ['w2']],
])('with %s, the idle workers %j are kept', (config, names) => {
  const policy = policyOf({ config, partitions: 'PartitionName=main Nodes=w2' })
  const nodes = ['w1', 'w2', 'w3'].map((name) => node(name, 0, 'idle')).join('')
  expect(decodeSlurmQueue('', nodes, undefined, { policy }).report.retained?.map(({ name }) => name)).toEqual(names)
})

test('a job whose reservation has only placeholders is reported', () => {
  const reservations = 'ReservationName=r EndTime=9 Nodes=on-demand-small-a-0123abcd-1'
  expect(read([{ reservation: 'r' }], { reservations }).blocked).toMatchObject([{ cause: 'empty-reservation' }])
})

const limitsOf = ({ account = '', user = '', qos = '' }) => ({
  limits: `ClusterName=muster Account=root UserName= Partition= ID=1 ParentAccount= ${account}
ClusterName=muster Account=users UserName= Partition= ID=3 ParentAccount=root(1) GrpJobs=N(0)
ClusterName=muster Account=users UserName=emmy(2002) Partition= ID=5 ParentAccount= ${user}
QOS=normal(1) GrpJobs=N(0) User Limits= emmy(2002)={${qos}}`,
})

test.each([
  [{}, 40],
  [{ user: 'MaxJobs=3(1)' }, 2],
  [{ user: 'GrpTRES=cpu=9(2),mem=N(0)' }, 3],
  [{ user: 'GrpTRES=cpu=N(2),node=3(1)' }, 5],
  [{ account: 'GrpJobs=2(1)', user: 'GrpJobs=9(1)' }, 1],
  [{ user: 'MaxJobs=3(1)', qos: 'MaxJobsPU=8(1)' }, 7],
  [{ qos: 'MaxTRESPU=cpu=N(0),mem=5120(0)' }, 4],
  [{ user: 'GrpTRES=cpu=N(2),billing=20(5)' }, 3],
  [{ user: 'GrpTRES=gres/gpu:a100=3(1),gres/gpu:t4=0(0)' }, 2],
  [{ account: 'GrpTRESRunMins=cpu=700(110),mem=N(9)' }, 4],
  [{ qos: 'MaxTRESRunMinsPU=cpu=700(110)' }, 5],
])('with the limits %j and one running job, %i of 40 tasks need workers', (limits, jobs) => {
  const size = { cpus: 2, cpusPerTask: 2, timeLimit: '1:00:00', tres: 'mem=1G,node=1,billing=5,gres/gpu:a100=1' }
  expect(read([{ id: '2_[1-40]', ...size }, running(size)], limitsOf(limits)).waiting).toMatchObject([{ jobs }])
})

test.each([
  ['its user', '2_[2-9]', 'MaxJobs=1(0)'],
  ['its array', '2_[2-9%1]', ''],
])('a completing job counts against the limit of %s, unless it is stuck', (_, id, user) => {
  const jobs = jobLine({ id, reason: 'Resources' }) + jobLine(running({ id: '2_1', state: 'COMPLETING' }))
  const policy = policyOf(limitsOf({ user }))
  const waitingWith = (...stuck: readonly string[]) =>
    decodeSlurmQueue(jobs, node('w1', 0, 'comp'), undefined, { policy, stuck: new Set(stuck) }).report.waiting
  expect(waitingWith()).toEqual([])
  expect(waitingWith('2_1')).toMatchObject([{ jobs: 1 }])
})

test("a job that gets no worker does not use up its user's limit", () => {
  const [jobs, limits] = [[{ constraint: 'gone' }, { id: 2 }], limitsOf({ user: 'MaxJobs=1(0)' })]
  const digests = read(jobs, limits).waiting.flatMap(({ origin }) => origin?.digest ?? [])
  expect(digests).toHaveLength(1)
  expect(read(jobs, limits, new Set(digests)).waiting).toHaveLength(2)
})

test("a job's digest follows its options and the limits, but not its reason or the use of the cluster", () => {
  const digestOf = (job: JobFields, user: string) => read([job], limitsOf({ user })).waiting[0]?.origin?.digest
  const digest = digestOf({}, 'MaxJobs=3(0)')
  expect(digestOf({ reason: 'Priority', nodes: 2 }, 'MaxJobs=3(2)')).toBe(digest)
  expect([digestOf({ other: '5:00' }, 'MaxJobs=3(0)'), digestOf({}, 'MaxJobs=4(0)')]).not.toContain(digest)
})

test.each([
  ['torino', 1, [['torino']]],
  ['torino&fast', 1, [['torino', 'fast']]],
  [
    'cern|torino&fast',
    1,
    [
      ['cern', 'fast'],
      ['torino', 'fast'],
    ],
  ],
  ['cern|(torino&fast)', 1, [['cern'], ['torino', 'fast']]],
  ['[cern|torino]', 1, [['cern'], ['torino']]],
  ['[cern|torino]', 2, [['cern'], ['torino']]],
  ['[cern*1&torino*1]', 2, [['cern', 'torino']]],
])('the constraint %s of a job for %i machines is read as sets of features', (constraint, machines, needs) => {
  expect(jobsOf({ cpus: 2, nodes: machines, constraint })[0]?.needs).toEqual(needs)
})

test('a constraint with a thousand alternatives is truncated, and a longer one is not parsed', () => {
  const needsOf = (pairs: number) => jobsOf({ constraint: `${'(a|b)&'.repeat(pairs)}c` })[0]?.needs
  expect(needsOf(10)).toHaveLength(64)
  expect(needsOf(20)).toEqual([])
})

const node = (name: string, used: number, state = 'mix') =>
  `${name}|${state}|${used}/${4 - used}/0/4|10.0.0.2|4000|${used * 100}|cern,fast|6818|none\n`
const usedOf = ({ report }: ReturnType<typeof decodeSlurmQueue>) =>
  report.machines.map(({ usedSlots, usedMemoryMiB }) => [usedSlots, usedMemoryMiB])
const runningJob = jobLine(running({ tres: 'mem=100M' }))

test('machines that accept jobs are listed once each, and placeholders not at all', () => {
  const states = ['comp', 'idle', 'drng', 'idle*', 'down']
    .map((state, index) => node(`w${index + 1}`, 0, state))
    .join('')
  const text = `sinfo: warning: something\n${states}${states}${node('on-demand-w-a-0123abcd-1', 0, 'idle~')}`
  const { report, nodes } = decodeSlurmQueue(jobLine(running({ state: 'COMPLETING' })), text)
  expect(report.machines).toMatchObject([
    { name: 'w1', usedSlots: 1 },
    { name: 'w2', address: '10.0.0.2', slots: 4, usedSlots: 0, memoryMiB: 4000, features: ['cern', 'fast'] },
  ])
  expect([nodes.length, report.notices]).toEqual([5, undefined])
})

test('a job that starts after the job listing is pending next to a free slot, and running at the next poll', () => {
  const first = decodeSlurmQueue(jobLine(), node('w1', 1))
  expect([first.report.waiting.length, usedOf(first)]).toEqual([1, [[0, 0]]])
  // The same applies to the next job on the same machine.
  const next = decodeSlurmQueue(runningJob + jobLine({ id: 2 }), node('w1', 2), first.unexplained)
  expect([next.report.waiting[0]?.jobs, usedOf(next)]).toEqual([1, [[1, 100]]])
})

test('a multi-machine job is split evenly at first, and then by its actual allocation', () => {
  const [job, nodes] = [
    jobLine(running({ nodeList: 'w[1-2]', cpus: 5, tres: 'mem=500M' })),
    node('w1', 4) + node('w2', 1),
  ]
  const first = decodeSlurmQueue(job, nodes)
  expect(usedOf(first).flat()).toEqual([3, 250, 1, 100])
  expect(usedOf(decodeSlurmQueue(job, nodes, first.unexplained)).flat()).toEqual([4, 400, 1, 100])
})

test.each([
  ['', []],
  ['far,near', ['far', 'near']],
  ['w[08-10,12],far', ['w08', 'w09', 'w10', 'w12', 'far']],
  ['m-[1-2]-a[3,5]-1', ['m-1-a3-1', 'm-1-a5-1', 'm-2-a3-1', 'm-2-a5-1']],
])('the node list "%s" is parsed', (text, names) => {
  expect(decodeHostlist(text)).toEqual(names)
})

test.each(['w[0-99999999999]x[0-99999999999]', 'w[0-99999999999]x[2-1]'])('the huge list %s is truncated', (text) => {
  expect(decodeHostlist(text)).toHaveLength(20_000)
})

test.each([
  ['fast&[cern|torino]', 2, true],
  ['[cern|torino]', 1, undefined],
  ['cern|torino', 2, undefined],
  ['[cern*1&torino*1]', 2, undefined],
])('with the constraint %s, a job for %i machines must stay in one cloud: %s', (constraint, machines, expected) => {
  expect(jobsOf({ cpus: 2, nodes: machines, constraint })[0]?.inOneCloud).toBe(expected)
})

test('the totals count every pending task, whatever it waits for', () => {
  const jobs = [running(), running({ state: 'COMPLETING' }), { reason: 'Dependency' }, { id: '4_[1-50%5]' }]
  expect(read(jobs).totals).toEqual({ running: 1, pending: 51 })
})

test('an unreadable job is named, and stops scale-downs only if it may be on a worker', () => {
  const reportOf = (state: string) => decodeSlurmQueue(jobLine({ state, id: 7, cpus: '?' }), node('w1', 0)).report
  expect(reportOf('PENDING')).toMatchObject({ notices: [{ code: 'unrecognized', job: '7' }] })
  expect([reportOf('PENDING').isIncomplete, reportOf('RUNNING').isIncomplete]).toEqual([undefined, true])
})
