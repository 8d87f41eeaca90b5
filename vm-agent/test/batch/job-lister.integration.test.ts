// @module-tag slow

import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, test } from 'vitest'
import { decodeCondorQueue, INITIAL_CONDOR_STATE } from '../../src/batch/htcondor/queue-report.ts'
import { createQueueClient } from '../../src/batch/queue-client.ts'
import { createQueueProgramRunner } from '../../src/batch/queue-program.ts'
import { jobLine } from './slurm/slurm-output.ts'

const { signal } = new AbortController()
const runProgram = createQueueProgramRunner(systemClock)

/** Reads a queue whose batch system is played by shell commands. @param jobs - by user, a command that prints them */
function queueOf(source: 'slurm' | 'htcondor', jobs: Readonly<Record<string, string>>) {
  const scriptFor = (line: string) => {
    if (!/^(condor_q|squeue(?!.*--states))/.test(line)) return ':'
    if (/(%u|-autoformat Owner)$/.test(line))
      return Object.entries(jobs)
        .map(([user, script]) => `${script} | cut -c1 | sed 's/.*/${user}/'`)
        .join(';')
    const [, user] = /(?:--user=|Owner =\?= ")(\w+)/.exec(line) ?? []
    return user === undefined ? Object.values(jobs).join(';') : (jobs[user] ?? ':')
  }
  const { readQueue } = createQueueClient({
    clock: systemClock,
    log: silentLog,
    run: (argv, stop, options) => runProgram(['/bin/sh', '-c', scriptFor(argv.join(' '))], stop, options),
  })
  return () => readQueue({ source }, signal)
}

const SHORT = jobLine({ id: 2, cpus: 4, memory: '1M', user: 1 }).trim()
const LONG = 'a'.repeat(100_000)

test.each([
  ['slurm', jobLine({ constraint: LONG }).trim(), SHORT],
  ['htcondor', `1 1 1 5 1 1 0 0 0 1 - - 0 ${LONG}`, '2 2 1 5 4 1 0 0 0 1 - - 0 -'],
] as const)("%s: one user's oversized jobs are reported, and the other jobs are read", async (source, long, short) => {
  const read = queueOf(source, { eve: `yes '${long}' | head -n 90`, ada: `echo '${short}'` })
  const { waiting, skipped } = await read()
  expect(waiting).toContainEqual(expect.objectContaining({ slots: 4, jobs: 1, memoryMiB: 1 }))
  expect(skipped).toContain("their user's list is too large to read: 7 of eve.")
})

test("one user's many different requirements do not crowd out the jobs of another", async () => {
  const read = queueOf('slurm', {
    eve: `seq -f '${jobLine({ memory: '%gM' }).trim()}' 10001`,
    ada: `echo '${SHORT}'`,
  })
  expect((await read()).skipped).toBe('Skipped 2 of 10002 groups of pending jobs: the limit is 10000 groups.')
  expect((await read()).waiting.slice(0, 2)).toContainEqual(
    expect.objectContaining({ slots: 4, jobs: 1, memoryMiB: 1 }),
  )
})

test('200,000 identical HTCondor jobs are counted', () => {
  const texts = { jobs: '1 1 1 5 1 1 0 0 0 1 - - 0 -\n'.repeat(200_000), machines: '' }
  expect(decodeCondorQueue(texts, INITIAL_CONDOR_STATE, 0).report.waiting).toMatchObject([
    { slots: 1, jobs: 200_000, memoryMiB: 1 },
  ])
})
