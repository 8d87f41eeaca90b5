import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createStuckJobFinder } from '../../../src/batch/slurm/stuck-jobs.ts'
import { jobLine } from './slurm-output.ts'

test('a job is stuck after a minute of completing, and starts over once it has run again', async () => {
  const clock = createVirtualClock()
  const findStuck = createStuckJobFinder(clock)
  const pollAfter = async (ms: number, ...states: readonly string[]) => {
    await clock.advance(ms)
    return [...findStuck(states.map((state, index) => jobLine({ id: `7_${index}`, state })).join(''))]
  }
  expect(await pollAfter(0, 'COMPLETING', 'RUNNING')).toEqual([])
  expect(await pollAfter(59_000, 'COMPLETING', 'COMPLETING')).toEqual([])
  expect(await pollAfter(1000, 'COMPLETING', 'COMPLETING')).toEqual(['7_0'])
  expect(await pollAfter(59_000, 'RUNNING', 'COMPLETING')).toEqual(['7_1'])
  expect(await pollAfter(1000, 'COMPLETING', 'COMPLETED')).toEqual([])
})
