import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, test } from 'vitest'
import { createQueueClient } from '../../src/batch/queue-client.ts'

test('Slurm marks lost machines down, which requeues their jobs, and deletes them once they have no jobs', async () => {
  const reported: string[] = []
  let leaving = '7\n'
  const forget = createQueueClient({
    clock: systemClock,
    log: silentLog,
    run: async (argv) => {
      reported.push(argv.join(' '))
      if (argv[0] === 'squeue') return leaving
      return argv[0] === 'sinfo'
        ? 'w1|idle*|0/1/0/1|10.0.0.1\nw2|mix|0/1/0/1|10.0.0.2\nw3|alloc*|1/0/0/1|10.0.0.3\n'
        : ''
    },
  }).removeMachines
  const { signal } = new AbortController()
  await forget({ source: 'slurm' }, new Set(['10.0.0.1', '10.0.0.3']), signal)
  const down = 'scontrol update NodeName=w1,w3 State=DOWN Reason=deleted by Muster'
  const poll = 'squeue --noheader --all --nodelist=w1,w3 --format=%i'
  expect(reported.splice(0).slice(1)).toEqual([down, poll])
  leaving = ''
  await forget({ source: 'slurm' }, new Set(['10.0.0.1', '10.0.0.3']), signal)
  expect(reported.splice(0).slice(1)).toEqual([down, poll, 'scontrol delete NodeName=w1,w3'])
  await forget({ source: 'command', command: ['x'] }, new Set(['10.0.0.1']), signal)
  expect(reported).toEqual([])
})

test('HTCondor removes lost machines from its list, and stops the shadows of their jobs', async () => {
  const reported: string[] = []
  let jobs = '4.0\n12.1\n'
  const forget = createQueueClient({
    clock: systemClock,
    log: silentLog,
    run: async (argv, _signal, { input = '' } = {}) => {
      reported.push(`${argv[0]} ${input}${argv.at(argv[0] === 'condor_q' ? 3 : -1)}`)
      return argv[0] === 'condor_q' ? jobs : ''
    },
  }).removeMachines
  const { signal } = new AbortController()
  const gone = new Set(['10.0.0.1', 'fd00::3', '") || true || ("'])
  await forget({ source: 'htcondor' }, gone, signal)
  const locations = '"^<[[]?(10[.]0[.]0[.]1|fd00::3)[]]?:"'
  const poll = `condor_q JobStatus == 2 && ShadowBday < time() - 120 && regexp(${locations}, StartdIpAddr)`
  const list = `condor_advertise MyType = "Query"\nTargetType = "Machine"\nRequirements = regexp(${locations}, MyAddress)\n-`
  expect(reported.splice(0)).toEqual([list, poll, 'pkill ^(/\\S*/)?condor_shadow( .*)? (4[.]0|12[.]1) '])
  jobs = ''
  await forget({ source: 'htcondor' }, gone, signal)
  expect(reported.splice(0)).toEqual([list, poll])
  await forget({ source: 'htcondor' }, new Set(), signal)
  expect(reported).toEqual([])
})
