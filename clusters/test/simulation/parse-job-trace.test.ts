import { expect, test } from 'vitest'
import { parseJobTrace } from '../../src/simulation/parse-job-trace.ts'

const TWO = [
  { submittedAt: 0, runMs: 600_000, slots: 1 },
  { submittedAt: 60_000, runMs: 30_000, slots: 4 },
]

test.each([
  {
    source: 'sacct -P',
    text: 'Submit|ElapsedRaw|AllocCPUS\n2026-11-02T08:01:00|30|4\n2026-11-02T08:00:00|600|1\n2026-11-02T08:00:00|0|0\n',
  },
  { source: 'condor_history -af', text: '1762070400 600.0 1\n1762070460 30.0 4\n' },
  { source: 'a comma-separated table', text: '# my jobs\nslots, submitted, seconds\n1, 0, 600\n4, 60, 30\n' },
  {
    source: 'the Standard Workload Format',
    text: '; Version: 2.2\n  1 100 5 600 1 -1 -1 1 700 -1 1 3 1 -1 1 -1 -1 -1\n  2 160 0 30 4 -1 -1 4 60 -1 1 3 1 -1 1 -1 -1 -1\n',
  },
])('jobs are read from $source', ({ text }) => {
  expect(parseJobTrace(text)).toMatchObject({ jobs: TWO, problems: [] })
})

test('invalid lines are reported, and valid ones are used', () => {
  const { jobs, problems, leftOut } = parseJobTrace(
    '0 600 1\nyesterday 30 1\n60 long 1\n60 30 half\n\n60 30 4\n60 30 1 much\n',
  )
  expect(jobs).toEqual(TWO)
  expect(leftOut).toEqual([{ lines: 4, why: 'not a valid job' }])
  expect(problems).toEqual([
    { line: 2, text: '"yesterday" is not a valid time' },
    { line: 3, text: '"long" is not a valid run time in seconds' },
    { line: 4, text: '"half" is not a valid number of slots' },
    { line: 7, text: '"much" is not a valid amount of memory, such as 4096 or 4G' },
  ])
})

test.each(['4096', '4G', '4GB', '4GiB', '2Gc'])('%s is parsed as 4096 MiB for a job with two slots', (memory) => {
  expect(parseJobTrace(`0 600 2 ${memory}`).jobs).toMatchObject([{ memoryMiB: 4096 }])
})

test('a trace that spans years is truncated, with a note', () => {
  const { jobs, leftOut } = parseJobTrace('0 600\n100000000 600\n')
  expect(jobs).toHaveLength(1)
  expect(leftOut).toEqual([{ lines: 1, why: 'submitted more than 31 days after the first job' }])
})

test.each([
  [
    'Submit|ElapsedRaw|AllocCPUS|ReqMem\n0|9|2|1.5G\n0|9|2|500Mc\n0|9|2|2Gn\n0|9|2|0?\n0|9|2|\n',
    [1536, 1000, 2048, undefined, undefined],
  ],
  ['0 9 2 2000\n0 9 2 undefined\n', [2000, undefined]],
  ['; Version: 2.2\n1 0 5 9 2 -1 -1 2 9 1048576 1 3 1 -1 1 -1 -1 -1\n', [2048]],
])('memory is read from %j', (text, memory) => {
  expect(parseJobTrace(text).jobs.map(({ memoryMiB }) => memoryMiB)).toEqual(memory)
})

test('a job longer than a month is reported and not simulated', () => {
  const { jobs, problems } = parseJobTrace('0 2678400\n0 2678401\n')
  expect(jobs).toHaveLength(1)
  expect(problems).toEqual([{ line: 2, text: '2678401 seconds exceeds the maximum run time of 31 days' }])
})

test('a nonexistent date is rejected', () => {
  expect(parseJobTrace('2026-02-30T08:00:00 600\n').problems).toEqual([
    { line: 1, text: '"2026-02-30T08:00:00" is not a valid time' },
  ])
})
