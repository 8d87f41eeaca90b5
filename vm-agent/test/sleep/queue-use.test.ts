import { expect, test } from 'vitest'
import { findQueueUse } from '../../src/sleep/queue-use.ts'

test.each([
  ['PENDING|1||PartitionTimeLimit\nPENDING|2|afterok:1(unfulfilled)|Dependency', 0, undefined],
  ['PENDING|2|after:1+60(unfulfilled)|Dependency', 0, 'scheduled'],
  ['PENDING|1_[1-3]||Resources', 3, undefined],
  ['PENDING|1_[1-3]||Resources\nPENDING|2||None', 3, 'work'],
  ['PENDING|1||Novel', 0, 'work'],
  ['NOVEL|1||JobHeldUser', 1, 'work'],
])('the Slurm jobs %j, of which %i are stuck, count as %s', (jobs, stuck, expected) => {
  expect(findQueueUse(jobs, '', stuck)).toBe(expected)
})

test('only pending HTCondor jobs can be stuck', () => {
  expect([findQueueUse('', '1\n', 1), findQueueUse('', '7\n', 1)]).toEqual([undefined, 'work'])
})
