import { formatUnschedulableJobs } from '@muster/clusters/autoscaler/unschedulable-jobs.ts'
import { expect, test } from 'vitest'
import { formatWait } from '../../src/jobs/results/explain-wait.ts'
import { formatRefreshing, parseRefreshing } from '../../src/ssh/format-config.ts'

test('the cluster and coordinator of an ssh host are read back from its configuration', () => {
  const refresh = ['muster', 'cluster', 'ssh-config', 'bob/lab', '--refresh', '--server', 'https://example.org/a%20b']
  const text = formatRefreshing('other', { hosts: '/hosts', refreshed: '/refreshed' }, refresh)
  expect(parseRefreshing(text)).toEqual({ reference: 'bob/lab', server: 'https://example.org/a%20b' })
})

test('a wait is explained by the workers that are starting, and by what limits them', () => {
  const service = { service: 'worker', desired: 3, counts: { starting: 2 }, why: [], ways: [] }
  expect(formatWait([{ ...service, obstacles: ['cern: quota'] }], 'lab')).toEqual([
    expect.stringMatching(/^2 workers starting/),
    'Limited by: cern: quota',
    expect.stringContaining('muster status lab'),
  ])
})

test("a job is not given other jobs' obstacles", () => {
  const service = { name: 'worker', min: 0, max: 2, slots: 1, idleMs: 1 }
  const jobs = [{ slots: 64 }, { slots: 1, machines: 5 }, { slots: 1, gpus: { count: 1 } }].map((job) => ({
    ...job,
    jobs: 1,
  }))
  const obstacles = formatUnschedulableJobs(
    jobs,
    1,
    [service],
    [{ service, cloud: 'a', maxCount: 2, memoryMiB: 1, features: [] }],
  )
  const idle = { service: 'worker', desired: 0, counts: {}, why: ['No jobs are pending.'], ways: [], obstacles }
  const gpu = { ...idle, service: 'gpu', obstacles: ['a: quota'] }
  expect(formatWait([{ ...idle, why: ['Pending jobs need 1 slot.'] }, gpu], 'lab')).toEqual([])
  // Without any demand, the job must be one of these.
  expect(formatWait([idle], 'lab').join()).toContain('more machines needed')
  expect(formatWait([idle], 'lab').join()).not.toContain('too large')
})
