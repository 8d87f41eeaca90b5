import { expect, test } from 'vitest'
import { decodeHostlist } from '../../../src/batch/slurm/hostlist.ts'
import { decodeSlurmQueue } from '../../../src/batch/slurm/parse-queue.ts'

/** Lines of pending jobs, from their third column on. */
const pending = (text: string) => decodeSlurmQueue(text.replace(/^(?=.)/gm, 'PD||'), '').report
const jobsOf = (text: string) => pending(text).waiting

test('waiting jobs are counted by their slots, arrays by the tasks that may run', () => {
  const lines = [
    '1|1|1|Priority',
    '2|1|1|Resources',
    '3|8|2|PartitionConfig',
    '4_[1-50%5]|2|1|Priority',
    '5_[1,3-9:2]|1|1|None',
  ]
  expect(jobsOf(`${lines.join('\n')}\n`)).toEqual([
    { slots: 1, jobs: 7 },
    { slots: 4, machines: 2, jobs: 1 },
    { slots: 2, jobs: 5 },
  ])
})

test.each([
  'Dependency',
  'BeginTime',
  'JobHeldUser',
  'JobArrayTaskLimit',
  'AssocGrpCpuLimit',
  'QOSMaxJobsPerUserLimit',
  'Licenses',
])('a job with the reason %s is not helped by more machines', (reason) => {
  expect(jobsOf(`1|1|1|${reason}\n`)).toEqual([])
})

test.each([
  ['--mem=4G', '1|1|None|4G|cpu=1,mem=4G,node=1', 4096],
  ['--mem=1536 -c2', '2|1|None|1.50G|cpu=2,mem=1.50G,node=1', 1536],
  ['--mem-per-cpu=1G -c2', '2|1|None|1G|cpu=2,mem=2G,node=1', 2048],
  ['--mem=1000 -N2', '2|2|None|1000M|cpu=2,mem=2000M,node=2', 1000],
  ['-n16, on two workers', '16|2|None|100M|cpu=16,mem=1600M,node=1', 800],
  ['--mem=0', '1|1|None|0|cpu=1,mem=3000M,node=1', 1],
])('the memory of a job with %s is counted for each machine', (_, line, memoryMiB) => {
  expect(jobsOf(`1|${line},billing=1|(null)\n`)).toEqual([expect.objectContaining({ memoryMiB })])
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
  expect(jobsOf(`1|2|${machines}|None|100M|cpu=2|${constraint}\n`)[0]?.needs).toEqual(needs)
})

test('a constraint with a thousand alternatives is truncated, and a longer one is not parsed', () => {
  const needsOf = (pairs: number) => jobsOf(`1|1|1|None|100M|cpu=1|${'(a|b)&'.repeat(pairs)}c\n`)[0]?.needs
  expect(needsOf(10)).toHaveLength(64)
  expect(needsOf(20)).toEqual([])
})

test('jobs that Slurm blocks for lack of a node are reported, not counted', () => {
  expect(pending('1_[1-3]|1|1|BadConstraints\n')).toMatchObject({ waiting: [], unfit: 3 })
})

test('reasons can be whole sentences, and malformed lines are skipped', () => {
  const sentence = 'Nodes required for job are DOWN, DRAINED or reserved for jobs in higher priority partitions'
  expect(jobsOf(`1|1|1|(${sentence})\nslurm_load_jobs error\n|||\n`)).toEqual([{ slots: 1, jobs: 1 }])
})

test('machines that accept jobs are listed once each', () => {
  const lines = [
    ...[
      'w0|idle|0/4/0/4|10.0.0.2',
      'w0|idle|0/4/0/4|10.0.0.2',
      'w1|mix|3/1/0/4|10.0.0.3|3600|300|cern,fast',
      'w2|comp|0/4/0/4|10.0.0.4',
    ],
    ...['w3|drng|1/0/3/4|10.0.0.5', 'w4|idle*|0/4/0/4|10.0.0.6', 'w5|down|0/0/4/4|10.0.0.7', 'w6|future|0/0/0/0|w6'],
  ]
  const jobs = 'R|w1|1|3|1|None|100M|cpu=3,mem=300M,node=1|(null)\nCG|w2|2|2|1|None|100M|cpu=2,mem=200M,node=1|(null)\n'
  expect(decodeSlurmQueue(jobs, `${lines.join('\n')}\n`).report.machines).toEqual([
    { name: 'w0', address: '10.0.0.2', slots: 4, usedSlots: 0, features: [] },
    {
      name: 'w1',
      address: '10.0.0.3',
      slots: 4,
      usedSlots: 3,
      memoryMiB: 3600,
      usedMemoryMiB: 300,
      features: ['cern', 'fast'],
    },
    { name: 'w2', address: '10.0.0.4', slots: 4, usedSlots: 1, features: [] },
  ])
})

const node = (name: string, used: number) => `${name}|mix|${used}/${4 - used}/0/4|10.0.0.2|4000|${used * 100}|(null)\n`
const usedOf = ({ report }: ReturnType<typeof decodeSlurmQueue>) =>
  report.machines.map(({ usedSlots, usedMemoryMiB }) => [usedSlots, usedMemoryMiB])

test('a job that starts after the job listing is pending next to a free slot, and running at the next poll', () => {
  const first = decodeSlurmQueue('PD||1|1|1|None|100M|cpu=1,mem=100M,node=1|(null)\n', node('w1', 1))
  expect([first.report.waiting, usedOf(first)]).toEqual([[{ slots: 1, jobs: 1, memoryMiB: 100 }], [[0, 0]]])
  const next = decodeSlurmQueue('R|w1|1|1|1|None|100M|cpu=1,mem=100M,node=1|(null)\n', node('w1', 1), first.unexplained)
  expect([next.report.waiting, usedOf(next)]).toEqual([[], [[1, 100]]])
})

test('the same applies to the next job on the same machine', () => {
  const job = (state: string, id: number) =>
    `${state}|${state === 'R' ? 'w1' : ''}|${id}|1|1|None|100M|cpu=1,mem=100M|(null)\n`
  const first = decodeSlurmQueue(job('PD', 1), node('w1', 1))
  const next = decodeSlurmQueue(job('R', 1) + job('PD', 2), node('w1', 2), first.unexplained)
  expect([next.report.waiting[0]?.jobs, usedOf(next)]).toEqual([1, [[1, 100]]])
})

test('a multi-machine job is split evenly at first, and then by its actual allocation', () => {
  const [job, nodes] = ['R|w[1-2]|1|5|2|None|100M|cpu=5,mem=500M,node=2|(null)\n', node('w1', 4) + node('w2', 1)]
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
  expect(jobsOf(`1|2|${machines}|None|100M|cpu=2|${constraint}\n`)[0]?.inOneCloud).toBe(expected)
})

test('the totals count every pending task, whatever it waits for', () => {
  const jobs = 'R|w1|1|4|1|None\nCG|w1|2|1|1|None\nPD||3|1|1|Dependency\nPD||4_[1-50%5]|1|1|Priority\n'
  expect(decodeSlurmQueue(jobs, '').report.totals).toEqual({ running: 1, pending: 51 })
})
