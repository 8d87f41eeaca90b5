import { expect, test } from 'vitest'
import { formatWait } from '../../src/jobs/explain-wait.ts'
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
